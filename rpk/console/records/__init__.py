"""Reads, searches and presents the records of a topic for the console."""
