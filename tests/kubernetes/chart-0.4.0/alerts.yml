groups: [] # The rest of this folder is the chart of 0.3.0 as it was released.
