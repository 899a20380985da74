"""A cluster from a file: export, plan and apply, and the agent that pulls the file."""
