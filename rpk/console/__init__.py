"""The web console: a server for one page, on the same code as the commands."""
