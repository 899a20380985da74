"""The agent that pulls a cluster file and applies it."""
