groups: [] # The rest of this folder is the chart of 0.6.0 as it was released.
