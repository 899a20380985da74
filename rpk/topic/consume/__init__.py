"""`rpk topic consume`, and the read sessions that `topic query` and the console share with it."""
