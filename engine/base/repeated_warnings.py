"""Reports warnings that keep being logged as conditions, for problems that have no `Kind` of their own."""

import logging

from engine.base.conditions import FROM_TABLE, Kind

REPEATED_WARNING = Kind(
    name="repeated_warning",
    area="log",
    summary="a broker keeps logging a warning in {subject}",
    fix="read the lines around it in the broker's log; rpk debug bundle collects the log",
    logger=logging.getLogger(__name__),
    after_s=20.0,
    expires_s=70.0,  # longer than the minute after which most retry loops log again
    log_level=logging.DEBUG,
)


class RepeatedWarnings(logging.Handler):
    """Counts each warning or error under the module and line that logged it."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)

    def emit(self, record: logging.LogRecord) -> None:
        """Report the record, unless it describes a condition."""
        if hasattr(record, FROM_TABLE):
            return
        try:
            cause = record.getMessage()
        except TypeError, ValueError:
            cause = str(record.msg)
        if record.exc_info and record.exc_info[1] is not None:
            cause += f" ({type(record.exc_info[1]).__name__})"
        REPEATED_WARNING.report(f"{record.name.removeprefix('engine.')}:{record.lineno}", cause)
