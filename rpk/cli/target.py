"""Names the cluster of a command whose module declares `DESTRUCTIVE`."""

from rpk.config.address_sources import Api, addresses_of
from rpk.config.run import Run
from rpk.out.colour import is_terminal


def announce_target(run: Run) -> None:
    """On a terminal, print the address and profile when the command first connects, which is before any prompt."""
    check = run.check_addresses

    def announce(connecting: Run, api: Api) -> None:
        run.check_addresses, settings = check, connecting.settings
        addresses = addresses_of(settings, api)
        run.out.notice(
            f"cluster: {addresses[0]}{f' (profile {settings.profile})' if settings.profile else ''}"
        )
        check(connecting, api)

    if is_terminal(run.out.stderr) and not run.out.structured:
        run.check_addresses = announce
