"""Finds out whether ACLs hide topics or subjects, which a listing omits without an error.

A request by name is refused even if the object does not exist. Requesting one name for each ACL and each prune prefix
therefore covers all names, without knowing the caller's principal, roles or superuser status.
"""

from contextlib import suppress

from engine.model.topic_name import topic_name_error
from rpk.client import registry, registry_acls
from rpk.client.kafka import client as kafka
from rpk.client.kafka.acls import EVERY_ACL, Acl
from rpk.config.run import Run
from rpk.declarative.observer import REQUEST_S, SECURITY_DISABLED, batches
from rpk.declarative.state import Desired
from rpk.out.errors import AuthError, NotFound, RpkError

_ANY_NAME = "rpk-visibility-check"


def may_be_hidden(run: Run, desired: Desired, kind: str) -> bool:
    """Return whether the prefixes of `kind` may select objects that the caller cannot list. Raises RpkError."""
    try:
        if kind in ("topics", "transforms"):
            _describe_topics(run, desired if kind == "topics" else Desired(prefixes={"topics": ("*",)}))
        elif kind == "schemas":
            _describe_subjects(run, desired)
    except AuthError:
        return True
    return False


def _names(desired: Desired, kind: str, acls: list[Acl], resource_type: str) -> list[str]:
    names = {f"{'' if each == '*' else each}{_ANY_NAME}" for each in desired.prefixes[kind]}
    for acl in acls:
        if acl.resource_type == resource_type and acl.resource_name != "*":
            names.add(f"{acl.resource_name}{_ANY_NAME if acl.pattern == 'prefixed' else ''}")
    return sorted(name for name in names if desired.deletes(kind, name))


def _describe_topics(run: Run, desired: Desired) -> None:
    with kafka.connect(run, timeout_s=REQUEST_S) as client:
        try:
            acls = client.acls.describe([EVERY_ACL])
        except RpkError as error:
            if error.code == SECURITY_DISABLED:
                return
            raise
        for batch in batches(
            each for each in _names(desired, "topics", acls, "topic") if not topic_name_error(each)
        ):
            client.renew(run.timeout_s(REQUEST_S))
            for topic in client.metadata(batch).topics:
                if isinstance(topic.error, AuthError):
                    raise topic.error


def _describe_subjects(run: Run, desired: Desired) -> None:
    acls: list[Acl] = []
    with suppress(NotFound), registry.connect(run) as client:  # other registries have no ACLs
        acls = registry_acls.describe(client, [EVERY_ACL])
    for name in _names(desired, "schemas", acls, registry_acls.SUBJECT):
        with suppress(NotFound), registry.connect(run) as client:
            client.versions(name)
