"""The cluster files that the operator generates, and their errors as status messages."""

import re
from collections.abc import Mapping
from typing import Any

import yaml

from rpk.config.cluster_file import Secret
from rpk.declarative.guards import refuse_internal_topics
from rpk.declarative.inputs import Inputs
from rpk.declarative.limits import checked_document
from rpk.declarative.session import Session
from rpk.declarative.source import Source
from rpk.out.errors import InternalError, RpkError, UsageError

MESSAGE_CHARS_MAX = 2000
_DOCUMENT = "spec"
_LOCATION = re.compile(rf"^{_DOCUMENT}[:\d]*: ((topics|users|schemas)\[0](\.|: )|properties\.)?")


class _Variables(Inputs):
    """Inputs without access to the operator's own files."""

    def secret(self, secret: Secret) -> str:
        if secret.file:
            raise UsageError("cannot name a file of the operator", hint="use clusterPropertySecrets")
        return super().secret(secret)


def source_of(sections: Mapping[str, Any], variables: Mapping[str, str]) -> Source:
    """Return a cluster file that is within the agent's limits and can read only `variables`. Raises RpkError."""
    document = checked_document(_DOCUMENT, yaml.safe_dump(sections).encode())
    source = Source(document, _Variables("", variables))
    refuse_internal_topics(source, "operator")
    return source


def execute(session: Session) -> list[str]:
    """Apply and verify the plan, and return its warnings. Raises RpkError."""
    if error := session.apply().failure(len(session.plan.writes)):
        raise error
    return [*(step.warning for step in session.plan.steps if step.warning), *session.plan.mistakes]


def as_rpk_error(error: Exception) -> RpkError:
    """Return the error to report. The text of an unexpected exception is left out, because it may quote a secret."""
    if isinstance(error, RpkError):
        return error
    return InternalError(f"unexpected {type(error).__name__}", hint="see the operator's log")


def describe(error: RpkError) -> str:
    """Return the message and hint, without the location in the generated file, which users never see."""
    message = _LOCATION.sub("", str(error.as_json()["message"]))
    return "; ".join(filter(None, (message, error.hint)))
