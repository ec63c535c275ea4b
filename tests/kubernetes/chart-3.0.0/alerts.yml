groups: [] # The rest of this folder is the chart of 3.0.0 as it was released.
