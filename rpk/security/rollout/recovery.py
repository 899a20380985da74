"""Rebuilds or corrects a journal from the cluster's state, so that any superuser can take over."""

import os
from collections.abc import Mapping
from typing import Any

from rpk.client.admin import Json
from rpk.client.members import members
from rpk.config.run import Run
from rpk.out.errors import OperationFailed
from rpk.security.rollout import begin
from rpk.security.rollout.access import LOGIN, RolloutClients
from rpk.security.rollout.certificates import (
    TLS_ONLY,
    AcceptRpcTls,
    CreateAuthority,
    InstallSigningKey,
    RequireRpcTls,
    RequireTls,
    completed_steps,
)
from rpk.security.rollout.logins import (
    AUTHENTICATION_SWITCHES,
    AUTHORIZATION,
    EnforceAcls,
    GrantSuperuser,
    RequireAuthentication,
)
from rpk.security.rollout.step import PreviousState
from rpk.security.state import acls_enforced, tls_of


def find_or_recover(run: Run, directory: str) -> RolloutClients:
    """Like `begin.find`, but a missing or stale journal is rebuilt in memory if the cluster has rpk's CA."""
    access = begin.find(run, directory)
    if not access.journal.steps:
        _recover(access)
    return access


def _recover(access: RolloutClients) -> None:
    """Journal the steps that are in effect. Which user `enable` created is unknown, so a rollback keeps all users."""
    run, journal = access.run, access.journal
    tls, sasl = run.settings.admin_tls, run.settings.sasl
    if tls is None or not tls.ca_file or sasl is None:
        return
    with begin.connect(run) as client:
        listed = members(client)
        statuses = {each.node_id: tls_of(client, each.address) for each in listed if each.error is None}
        authority = next(
            filter(None, (_own_authority(each, journal.cluster) for each in statuses.values())), None
        )
        if authority is None:
            return
        for member in listed:
            if member.error is not None:
                raise member.error
            if not completed_steps(member.node_id, statuses[member.node_id]):
                raise OperationFailed(
                    f"broker {member.node_id} has no certificate from the cluster's CA",
                    hint=f"rpk cluster brokers decommission {member.node_id}, then add it again with rpk security join-token",
                )
        config = client.config.values()
        brokers = {
            str(each.node_id): {
                "admin": each.address,
                "kafka": begin.advertised_address(client, each.address),
            }
            for each in listed
        }
    begin.record_settings(access)
    journal.data |= {
        "settings": {},
        "tls": True,
        "authority": {"file": os.path.abspath(tls.ca_file), "sha256": authority},
        "brokers": brokers,
        "user": sasl.user,
        "password": sasl.password,
        "mechanism": sasl.mechanism,
        "kept_user": True,
    }
    done = {CreateAuthority.name: {}, LOGIN: {}, **_in_effect(statuses, config)}
    journal.data["steps"] = [{"name": name, "done": True, "before": before} for name, before in done.items()]


def _own_authority(status: Json, cluster: str) -> str | None:
    """Return the fingerprint of a broker's CA, if the broker signs with it or rpk created it for this cluster."""
    authorities = status["authorities"] if status else ()
    return next(
        (each["sha256"] for each in authorities if status.get("signs") or cluster in each["subject"]), None
    )


def _in_effect(statuses: Mapping[int, Json], config: Mapping[str, Any]) -> dict[str, PreviousState]:
    """Return the steps that are in effect, each with the previous state of an open cluster."""
    steps: dict[str, PreviousState] = {
        step.name: {} for node, status in statuses.items() for step in completed_steps(node, status)
    }
    if any(status and status["doors"]["rpc"] == TLS_ONLY for status in statuses.values()):
        steps[RequireRpcTls.name] = {}
    if any(config.get(name) for name in AUTHENTICATION_SWITCHES):
        steps[RequireAuthentication.name] = dict.fromkeys(AUTHENTICATION_SWITCHES)
    if acls_enforced(config):
        steps[EnforceAcls.name] = {"users": [], "bound": [], AUTHORIZATION: None}
    return steps


def reconcile(access: RolloutClients) -> None:
    """Correct the journal for what others have required or made optional since, without saving it.

    Steps that are no longer fully in effect are repeated by `enable`, and those that others added are reverted by `disable`.
    """
    journal = access.journal
    if not (journal.is_done(LOGIN) and journal.data["tls"] and access.has_own_tls):
        return
    statuses = dict(access.on_all(lambda node: (node, access.broker(node).tls.status())))
    config = access.cluster().config.values()
    in_effect = _in_effect(statuses, config)
    # What the cluster required before `enable` is not the rollout's to revert.
    kept = set()
    if "user" in journal.data["settings"] or not all(config.get(name) for name in AUTHENTICATION_SWITCHES):
        kept |= {RequireAuthentication.name, EnforceAcls.name}
    if (journal.before(GrantSuperuser.name) or {}).get("acls_in_force"):
        kept.add(EnforceAcls.name)
    journal.steps.extend(
        {"name": name, "done": False, "before": before}
        for name, before in in_effect.items()
        if journal.before(name) is None and name not in kept
    )
    holds = {
        **{
            RequireTls(node).name: each["doors"]["kafka"] == each["doors"]["admin"] == TLS_ONLY
            for node, each in statuses.items()
        },
        **{InstallSigningKey(node).name: bool(each.get("signs")) for node, each in statuses.items()},
        RequireRpcTls.name: all(each["doors"]["rpc"] == TLS_ONLY for each in statuses.values()),
        RequireAuthentication.name: all(config.get(name) for name in AUTHENTICATION_SWITCHES),
        EnforceAcls.name: acls_enforced(config),
    }
    for node in statuses:
        holds[AcceptRpcTls(node).name] = AcceptRpcTls(node).name in in_effect
    for step in journal.steps:
        step["done"] = step["done"] and holds.get(step["name"], True)
