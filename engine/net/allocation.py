"""Allocation of receive buffers. Compiled modules use `allocation.pxd` instead, which skips the zero fill."""


def uninitialized(size: int) -> bytearray:
    """Return a buffer that may hold earlier data of the process. Overwrite all of it before passing it on."""
    return bytearray(size)
