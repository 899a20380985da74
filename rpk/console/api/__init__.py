"""The operations of the console, one module for each screen."""
