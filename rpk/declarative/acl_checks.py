"""Checks the user names, principals and hosts of a cluster file, which no cluster validates without creating them."""

from collections.abc import Iterator

from engine.security.roles import principal_error
from engine.security.user_names import user_name_error
from rpk.client.kafka import client as kafka
from rpk.client.kafka.addresses import is_acl_host
from rpk.client.kafka.configs import BROKER
from rpk.config.run import Run
from rpk.declarative.state import Desired, Observed
from rpk.declarative.steps import Refusal
from rpk.out.errors import RpkError
from rpk.security.acl_questions import AUTHORIZER


def acl_refusal(run: Run, desired: Desired, observed: Observed) -> Refusal | None:
    """Return the first user, ACL or role member that the cluster would reject. Raises RpkError."""
    if member := next(invalid_members(desired, observed), None):
        return member
    refusal = next(invalid_names(desired, observed), None)
    return None if refusal is None or may_be_apache_kafka(run) else refusal


def invalid_members(desired: Desired, observed: Observed) -> Iterator[Refusal]:
    """Yield a refusal for each new role member that is not a user."""
    for role, members in desired.roles.items():
        for member in sorted(members.difference(observed.roles.get(role, ()))):
            if not member.startswith("User:"):
                problem = f"{member} cannot be a member: only users can have roles"
                yield Refusal("roles", role, problem, "use NAME or User:NAME", ("members",))


def invalid_names(desired: Desired, observed: Observed) -> Iterator[Refusal]:
    """Yield a refusal for each new user name, principal and host that only Apache Kafka accepts."""
    for name in desired.users:
        if name not in observed.users and (problem := user_name_error(name)):
            yield Refusal("users", name, problem, "choose another name", ("name",))
    accepted = {acl.principal for acl in observed.acls}
    for acl in desired.acls:
        if acl in observed.acls:
            continue
        if acl.principal not in accepted and (problem := principal_error(acl.principal or "")):
            yield Refusal("acls", acl, problem, "correct the principal, or remove this ACL", ("principal",))
        if not is_acl_host(acl.host):
            yield Refusal(
                "acls", acl, "is not an IP address", 'use an address, a CIDR range, or "*"', ("host",)
            )


def may_be_apache_kafka(run: Run) -> bool:
    """Whether the cluster may be Apache Kafka, which stores any user name, principal and host as it is written."""
    with kafka.connect(run) as client:
        node = str(min(client.brokers()))
        configs = client.configs.describe(BROKER, [node], keys=(AUTHORIZER,))[node]
    return isinstance(configs, RpkError) or any(each.name == AUTHORIZER for each in configs)
