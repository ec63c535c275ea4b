groups: [] # The rest of this folder is the chart of 1.5.0 as it was released.
