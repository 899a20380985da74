"""``python -m engine.node --redpanda-cfg FILE``: the broker process."""

import gc
import os
import sys
import time

from engine import stale_build_notice
from engine.base import log_file, platform
from engine.base.exit_codes import ExitCode
from engine.base.line_writer import STDERR
from engine.base.startup import StartFailed
from engine.base.version import VERSION
from engine.node.arguments import USAGE, parse_arguments


def main(argv: list[str]) -> int:
    """Run the broker and return the exit code. `argv` excludes the program name."""
    started = time.monotonic()
    # Startup creates little garbage; collection is enabled again once the broker is ready.
    gc.disable()
    STDERR.rotated_path = os.environ.get(log_file.PATH_VARIABLE)
    try:
        arguments = parse_arguments(argv)
        if arguments.help:
            sys.stdout.write(USAGE)
            return ExitCode.OK
        if arguments.version:
            sys.stdout.write(f"{VERSION}\n")
            return ExitCode.OK
        from engine.base.logs import set_up_logs

        set_up_logs(arguments.log_level, arguments.logger_levels)
        if arguments.shard is None and (notice := stale_build_notice()):
            STDERR.write(notice)
        platform.raise_open_file_limit()
        if (arguments.smp > 1 or arguments.cpus) and (
            refusal := platform.linux_only("--smp above 1 or --cpuset")
        ):
            raise StartFailed(refusal, ExitCode.USAGE)
        if arguments.recover is not None:
            from engine.node.recover import run_recover

            return run_recover(arguments)
        if arguments.smp > 1 and arguments.shard is None:
            from engine.node.shards.supervisor import run_shards

            gc.enable()
            return run_shards(arguments, argv)
        if arguments.cpus is not None or arguments.lock_memory:
            from engine.node.shards.placement import apply_placement

            apply_placement(arguments)
        from engine.node.host import run_host

        return run_host(arguments, started)
    except StartFailed as error:
        # rpk finds the cause of a failed start by this prefix.
        STDERR.write(f"redpanda: {error}")
        return error.exit_code
    except KeyboardInterrupt:
        return 130
    except Exception:  # last chance to log the cause
        import logging

        logging.getLogger("engine.node").exception("internal error, the broker stops")
        return ExitCode.INTERNAL


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
