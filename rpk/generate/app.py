"""`rpk generate app`."""

import os
import re
import shlex
from typing import Annotated

from typer import Option

from rpk.client.kafka.acls import Acl
from rpk.config.run import Run, current
from rpk.config.settings import GSSAPI, OAUTHBEARER, Sasl
from rpk.generate.app_files import FILES, project_files, settings_file
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.system import files

EXAMPLES = (
    ("rpk generate app -l python", "a program that produces and consumes, for the cluster of the profile"),
    ("rpk generate app -l java -o shop --topic sales", "in Java, in the directory shop, for another topic"),
    ("rpk generate app -l go -o stock --new-sasl-credentials stock:secret", "with a dedicated user"),
)
OUTPUT = {**DONE_FIELDS, "language": "string", "directory": "string", "files[]": "string"}
DRY_RUN = True
LANGUAGES = {**{name: name for name in FILES}, "golang": "go", "js": "javascript", "node": "javascript"}
MECHANISM = "SCRAM-SHA-256"
"""The SASL mechanism of a user created with --new-sasl-credentials."""
_TOPIC = re.compile(r"[A-Za-z0-9._-]{1,249}")
"""Valid topic names. The name is pasted into source code, so no other characters are safe."""


def command(
    language: Annotated[
        str, Option("--language", "-l", metavar="LANGUAGE", help="go, java, javascript or python.")
    ] = "go",
    output: Annotated[
        str, Option("--output", "-o", metavar="DIR", help="The target directory; created if missing.")
    ] = "app",
    topic: Annotated[
        str, Option("--topic", metavar="TOPIC", help="The topic to produce to and consume from.")
    ] = "orders",
    new_sasl_credentials: Annotated[
        str,
        Option(
            "--new-sasl-credentials",
            metavar="USER:PASSWORD",
            help="Create this user, with access only to the topic and its group.",
        ),
    ] = "",
    no_user: Annotated[bool, Option("--no-user", help="Do not write credentials.")] = False,
) -> None:
    """Generate a runnable sample producer and consumer.

    It connects to the cluster of the current profile, with its TLS settings and credentials in a separate file that only you can read.
    README.md says how to run it. Existing files
    are never overwritten.
    """
    run = current()
    chosen = LANGUAGES.get(language.lower())
    if chosen is None:
        raise UsageError(f"unknown --language {language}: use one of {', '.join(FILES)}")
    if no_user and new_sasl_credentials:
        raise UsageError("--no-user cannot be combined with --new-sasl-credentials", hint="omit one of them")
    if _TOPIC.fullmatch(topic) is None:
        raise UsageError(
            f"--topic {topic!r} is not a valid topic name",
            hint="use letters, digits, '.', '_' and '-', at most 249",
        )
    user, colon, password = new_sasl_credentials.partition(":")
    if new_sasl_credentials and not (user and colon and password):
        raise UsageError("--new-sasl-credentials takes USER:PASSWORD")
    sasl = Sasl(user, password, MECHANISM) if user else None if no_user else run.settings.sasl
    if sasl is not None and sasl.mechanism in (OAUTHBEARER, GSSAPI):
        raise UsageError(
            "the profile authenticates with a token or ticket, which would soon expire",
            hint="--new-sasl-credentials USER:PASSWORD, or --no-user",
        )
    settings = settings_file(chosen, run.settings.brokers, run.settings.kafka_tls, sasl)
    texts = project_files(chosen, topic, settings)
    for path in texts:
        if os.path.lexists(os.path.join(output, path)):
            raise OperationFailed(
                f"{os.path.join(output, path)} already exists", hint="-o names another directory"
            )
    if not run.options.dry_run:  # first, so that a failure does not leave an unused user behind
        for path in texts:
            files.make_directory(os.path.dirname(os.path.join(output, path)))
    if user:
        _create_user(run, user, password, topic)
    if not run.options.dry_run:
        for path, text in texts.items():
            files.write_text(os.path.join(output, path), text, mode=0o600 if text is settings else 0o644)
    run.out.done(
        f"Wrote a program in {output}. Next: cat {shlex.quote(os.path.join(output, 'README.md'))}",
        language=chosen,
        directory=output,
        files=sorted(texts),
    )


def _create_user(run: Run, user: str, password: str, topic: str) -> None:
    """Create a user with only the ACLs that the program needs: read and write on the topic, and read on its group."""
    from rpk.client.kafka.client import connect
    from rpk.client.users import Users

    Users(run).create(user, password, MECHANISM)
    if run.options.dry_run:
        return
    grants = (("topic", topic, "read"), ("topic", topic, "write"), ("group", f"{topic}-app", "read"))
    acls = [
        Acl(kind, name, "literal", f"User:{user}", "*", operation, "allow")
        for kind, name, operation in grants
    ]
    with connect(run) as client:
        for error in client.acls.create(acls):
            if error is not None:
                error.message = f"user {user} was created, but its ACLs were not: {error.message}"
                raise error
