groups: [] # The rest of this folder is the chart of 1.3.0 as it was released.
