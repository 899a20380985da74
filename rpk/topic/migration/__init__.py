"""Moves topics from another cluster with their offsets: `rpk topic copy --keep-offsets` and `rpk topic cutover`."""
