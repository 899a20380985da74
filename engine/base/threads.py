"""Sharing the interpreter between threads. This module must not be compiled."""


def allow_thread_switch() -> None:
    """Let a thread that has waited for the GIL run. Compiled loops call this: only interpreted code hands the GIL over."""
