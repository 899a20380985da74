"""Extraction of the project's own tar archives."""


def extract(archive, directory, *, keep_permissions=False):
    archive.extractall(directory, filter="tar" if keep_permissions else "data")
