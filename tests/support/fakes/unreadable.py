"""Makes a path unreadable for this process, which permissions cannot do for root."""

import errno
import io
import os


def make_unreadable(monkeypatch, path, number=errno.EIO):
    """Fail `os.stat`, `os.listdir` and `Path.open` of `path` with the error `number`."""

    def failing(call):
        def checked(name, *arguments, **options):
            if str(name) == str(path):
                raise OSError(number, os.strerror(number), str(path))
            return call(name, *arguments, **options)

        return checked

    monkeypatch.setattr(os, "stat", failing(os.stat))
    monkeypatch.setattr(os, "listdir", failing(os.listdir))
    monkeypatch.setattr(io, "open", failing(io.open))
