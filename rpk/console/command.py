"""`rpk console`."""

from typing import Annotated

from typer import Option

from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.tables import Text

CHANGES = True
EXAMPLES = (
    ("rpk console", "print a link that opens the cluster in a browser"),
    ("rpk console --read-only --clusters staging,prod", "browse two profiles, and refuse all changes"),
    (
        "rpk console --listen 0.0.0.0:8443 --cert console.crt --key console.key",
        "serve a team; each user logs in with their own credentials",
    ),
    (
        "rpk console --public-url https://tools.example.com/kafka/",
        "behind a reverse proxy that terminates TLS",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "url": "string; includes the access token unless a login is required",
    "login": "boolean",
    "read_only": "boolean",
    "clusters": "list of strings",
}


def command(
    listen: Annotated[
        str,
        Option(
            "--listen",
            metavar="HOST:PORT",
            help="Address to listen on; port 0 picks a free one. Default 127.0.0.1:8080, or the next free port.",
        ),
    ] = "",
    read_only: Annotated[bool, Option("--read-only", help="Refuse all changes.")] = False,
    clusters: Annotated[
        list[str] | None, Option("--clusters", metavar="LIST", help="Offer only these profiles.")
    ] = None,
    cert: Annotated[
        str, Option("--cert", metavar="FILE", help="Serve HTTPS with this certificate (PEM).")
    ] = "",
    key: Annotated[str, Option("--key", metavar="FILE", help="Private key of --cert.")] = "",
    public_url: Annotated[
        str,
        Option(
            "--public-url",
            metavar="URL",
            help="The https:// URL at which a reverse proxy serves the console.",
        ),
    ] = "",
) -> None:
    """Serve a web console for your clusters.

    Shows records, topics, consumer groups, cluster health, schemas, users, ACLs and transforms, for the current cluster and
    every profile. Runs until interrupted.

    On a loopback address, the printed link contains a random access token, and the console uses the credentials of your
    profiles. RPK_CONSOLE_TOKEN sets the token instead.

    On any other address, or with --public-url, the console requires TLS and a login. It then uses only the credentials of the
    user who logged in, so that the cluster's ACLs apply.
    """
    from rpk.console.access import Access
    from rpk.console.clusters import Clusters
    from rpk.console.listener import open_listener
    from rpk.console.server import serve

    run = current()
    offered = Clusters(run, comma_separated(clusters))
    with open_listener(listen, cert, key, public_url) as listener:
        access = Access(run.environment, login=listener.needs_login)
        url = listener.url + (f"#token={access.token}" if access.token else "")

        def announce() -> None:
            access_note = (
                "Users log in with their own credentials."
                if listener.needs_login
                else "Keep the link private."
            )
            run.out.document(
                {
                    "url": url,
                    "login": listener.needs_login,
                    "read_only": read_only,
                    "clusters": offered.names(),
                },
                Text(f"Console{' (read-only)' if read_only else ''}: {url}"),
            )
            run.out.notice(f"{access_note} Press Ctrl-C to stop.")

        serve(listener, offered, access, read_only=read_only, on_ready=announce)
