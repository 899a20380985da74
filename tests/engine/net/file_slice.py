"""Slices of temporary files, as a log returns them for a response."""

from engine.storage.disk import HostDisk
from engine.storage.open_files import OpenFile
from engine.storage.read_plan import FileSlice
from engine.storage.readers import Readers


class Slice(FileSlice):
    def __init__(self, file, position, length):
        opened = OpenFile(HostDisk(), f"/dev/fd/{file.fileno()}", readers=Readers())
        super().__init__(opened, position, length)
