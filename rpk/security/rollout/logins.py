"""The steps that set up and then require authentication: an administrator, a profile, the cluster properties
and ACLs.
"""

import copy
from collections.abc import Iterable
from typing import Any

from engine.config.list_edits import ListEdit
from engine.security.login_policy import ADMIN_API_REQUIRE_AUTH, ANONYMOUS_METRICS
from rpk.client.kafka.acls import EVERY_ACL, Acl
from rpk.config import rpk_yaml
from rpk.config.resolve import unknown_profile
from rpk.out.errors import OperationFailed, RpkError
from rpk.security.rollout.access import LOGIN, RolloutClients, is_not_found
from rpk.security.rollout.step import PreviousState, Step, current_properties, set_properties
from rpk.security.state import acls_enforced, superusers

SUPERUSERS, AUTHORIZATION = "superusers", "kafka_enable_authorization"
AUTHENTICATION_SWITCHES = (ADMIN_API_REQUIRE_AUTH, "enable_sasl")
"""The cluster properties that require authentication for the Admin API and the Kafka API."""
CLUSTER_NAME = "kafka-cluster"
RESTRICTED_ROLE = "rpk-without-access"
"""While ACLs are disabled, a role without ACLs marks the users that they kept out, so that `enable` grants them nothing."""
_EVERYTHING = (("topic", "all"), ("group", "all"), ("transactional_id", "all"))
_CLUSTER_OPERATIONS = ("describe", "describe_configs", "idempotent_write")
"""The cluster operations that ordinary producers and consumers need."""


class CreateAdministrator(Step):
    """Create the administrator as whom all later steps run."""

    name = LOGIN
    undo_disconnects_clients = True

    def description(self, access: RolloutClients) -> str:
        user = access.journal.data["user"]
        return f"authenticate as user {user}" if access.journal.data["kept_user"] else f"create user {user}"

    def undo_description(self, access: RolloutClients) -> str:
        data = access.journal.data
        return "" if data["kept_user"] else f"delete user {data['user']}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        """Create the user. Repeating this with the same password has no effect."""
        data = access.journal.data
        if not data["kept_user"]:
            access.cluster().security.create_user(data["user"], data["password"], data["mechanism"])

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        if not access.journal.data["kept_user"]:
            try:
                access.cluster().security.delete_user(access.journal.data["user"])
            except RpkError as error:
                if not is_not_found(error):
                    raise


class GrantSuperuser(Step):
    """Make the administrator a superuser, without enabling ACL enforcement yet."""

    name = "superuser"

    def description(self, access: RolloutClients) -> str:
        return f"make {access.journal.data['user']} a superuser"

    def undo_description(self, access: RolloutClients) -> str:
        return f"remove {access.journal.data['user']} from superusers"

    def before(self, access: RolloutClients) -> PreviousState:
        config = access.cluster().config.values()
        return {
            **current_properties(access, SUPERUSERS, AUTHORIZATION),
            "acls_in_force": acls_enforced(config),
        }

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        values = {} if before["acls_in_force"] else {AUTHORIZATION: False}  # the last step enables them
        set_properties(access, values, ListEdit(name=SUPERUSERS, add=(access.journal.data["user"],)))

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        """Remove the administrator, keeping superusers that were added since."""
        user = access.journal.data["user"]
        values = {} if before["acls_in_force"] else {AUTHORIZATION: before[AUTHORIZATION]}
        edits = [] if user in superusers(before) else [ListEdit(name=SUPERUSERS, remove=(user,))]
        set_properties(access, values, *edits)


class VerifyAccess(Step):
    """Check the new credentials on every broker before requiring them."""

    name = "proof"

    def description(self, access: RolloutClients) -> str:
        return "verify that both APIs of every broker accept the credentials and reject a wrong password"

    def undo_description(self, access: RolloutClients) -> str:
        return ""

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        access.on_all(access.verify_login)
        access.on_all(access.verify_rejection)


class SaveProfile(Step):
    """Save the credentials in a new profile, leaving the previous profile unchanged."""

    name = "profile"

    def description(self, access: RolloutClients) -> str:
        return f"create, verify and select profile {access.journal.data['profile']}"

    def undo_description(self, access: RolloutClients) -> str:
        return f"select the previous profile and delete {access.journal.data['profile']}"

    def before(self, access: RolloutClients) -> PreviousState:
        file = rpk_yaml.load(access.settings.path)
        return {
            "current_profile": file.current_profile,
            "previous_profile": file.data.get("previous_profile"),
        }

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        name = access.journal.data["profile"]
        file = rpk_yaml.load(access.settings.path)
        profiles = file.profiles
        others = [each for each in profiles if each.get("name") != name]
        profiles[:] = [*others, self._profile(access, name, file.profile(access.journal.data["old_profile"]))]
        file.save()
        access.verify_profile(name)
        file.data["previous_profile"] = before["current_profile"]
        file.data["current_profile"] = name
        file.save()

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        """Delete the profile. If another profile was selected since, it stays selected."""
        name = access.journal.data["profile"]
        file = rpk_yaml.load(access.settings.path)
        if file.current_profile == name:
            file.data["current_profile"] = before["current_profile"]
            file.data["previous_profile"] = before["previous_profile"] or ""
            if file.current_profile:
                access.run.out.notice(f"profile {file.current_profile} is selected again")
        file.data["profiles"] = [each for each in file.profiles if each.get("name") != name]
        file.save()

    @staticmethod
    def _profile(access: RolloutClients, name: str, old: dict[str, Any] | None) -> dict[str, Any]:
        """Return a copy of the old profile with all brokers, the TLS settings and the credentials."""
        settings = access.settings
        profile = copy.deepcopy(old) if old is not None else {}
        profile |= {"name": name, "description": "Written by rpk security enable"}
        kafka = dict(profile.get("kafka_api") or {})
        admin = dict(profile.get("admin_api") or {})
        registry = dict(profile.get("schema_registry") or {})
        kafka["brokers"] = list(settings.brokers)
        kafka["sasl"] = _sasl(access)
        admin["addresses"] = list(settings.admin_addresses)
        if access.has_own_tls:
            kafka["tls"] = admin["tls"] = registry["tls"] = {"ca_file": access.journal.ca_file}
        return {**profile, "kafka_api": kafka, "admin_api": admin, "schema_registry": registry}


class RequireAuthentication(Step):
    """Require authentication on both APIs at once, since either one left open would give full access."""

    name = "logins"
    rejects_insecure_clients = True

    def description(self, access: RolloutClients) -> str:
        return "require authentication for the Kafka and Admin APIs"

    def undo_description(self, access: RolloutClients) -> str:
        return "restore the previous authentication settings"

    def before(self, access: RolloutClients) -> PreviousState:
        before = current_properties(access, *AUTHENTICATION_SWITCHES, ANONYMOUS_METRICS)
        # Only a development container's default needs reverting; other brokers may not know the property.
        is_default = before[ANONYMOUS_METRICS] and before[ADMIN_API_REQUIRE_AUTH] is False
        return {name: value for name, value in before.items() if name != ANONYMOUS_METRICS or is_default}

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        """Require authentication, and revert if the credentials then fail on any broker."""
        metrics = {ANONYMOUS_METRICS: None} if ANONYMOUS_METRICS in before else {}
        set_properties(access, {**dict.fromkeys(AUTHENTICATION_SWITCHES, True), **metrics})
        try:
            access.on_all(lambda node: access.verify_login(node, login_required=True))
        except RpkError:
            try:
                self.undo(access, before)
            except RpkError as error:
                access.run.out.warning(f"authentication may still be required: {error.message}")
            raise

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        set_properties(access, before)


class EnforceAcls(Step):
    """Enforce ACLs. Users that ACLs never applied to had full access until now, so they are granted all topics and groups."""

    name = "acls"

    def description(self, access: RolloutClients) -> str:
        return "enforce ACLs; grant users without ACLs access to all topics and groups"

    def undo_description(self, access: RolloutClients) -> str:
        return "restore the previous ACL enforcement and delete the generated ACLs"

    def before(self, access: RolloutClients) -> PreviousState:
        config = access.cluster().config.values()
        if acls_enforced(config):
            return {"users": [], "bound": [], **current_properties(access, AUTHORIZATION)}
        users = set(access.cluster().security.users()) - set(superusers(config))
        with access.kafka() as client:
            with_acls = {acl.principal for acl in client.acls.describe([EVERY_ACL])}
        # If authorization was already false and superusers were set, ACLs had been enforced and then disabled.
        earlier = access.journal.before(GrantSuperuser.name) or {}
        was_turned_off = earlier.get(AUTHORIZATION) is False and bool(superusers(earlier))
        limited = (
            users if was_turned_off else _in_roles(access, {*with_acls, f"RedpandaRole:{RESTRICTED_ROLE}"})
        )
        without = [user for user in sorted(users - limited) if f"User:{user}" not in with_acls]
        bound = sorted(users - set(without))
        return {"users": without, "bound": bound, **current_properties(access, AUTHORIZATION)}

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        acls = list(_acls_for(before["users"]))
        if acls:
            with access.kafka() as client:
                _raise_first(client.acls.create(acls))
            access.run.out.warning(
                f"these users had no ACLs, and now have access to all topics and groups: {', '.join(before['users'])}; "
                "narrow it with rpk security acl delete"
            )
        if before["bound"]:
            access.run.out.warning(
                f"these users are now limited to their existing ACLs: {', '.join(before['bound'])}; check their access with rpk security acl explain"
            )
        set_properties(access, {AUTHORIZATION: True})
        if RESTRICTED_ROLE in access.cluster().security.roles():
            access.cluster().security.delete_role(RESTRICTED_ROLE)

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        _mark_restricted_users(access, before["users"])
        set_properties(access, {AUTHORIZATION: before[AUTHORIZATION]})
        acls = list(_acls_for(before["users"]))
        if acls:
            with access.kafka() as client:
                _raise_first(client.acls.delete(acls))


def adopt_initial_authentication(access: RolloutClients) -> None:
    """Journal the authentication steps as done, for a cluster that has required authentication since its first start.

    The recorded previous state is that of an open cluster, so that `rpk security disable` reverts these steps too.
    """
    data = access.journal.data
    data |= {"kept_user": False, "settings": {}}
    previous: dict[type[Step], PreviousState] = {
        CreateAdministrator: {},
        GrantSuperuser: {SUPERUSERS: None, AUTHORIZATION: None, "acls_in_force": False},
        RequireAuthentication: dict.fromkeys(AUTHENTICATION_SWITCHES),
        EnforceAcls: {"users": [], "bound": [], AUTHORIZATION: False},
    }
    data["steps"] += [
        {"name": step.name, "done": True, "before": before} for step, before in previous.items()
    ]


def save_login(access: RolloutClients) -> None:
    """Write the administrator's password to the profile. Raises NotFound if the profile was deleted."""
    name = access.journal.data["profile"]
    file = rpk_yaml.load(access.settings.path)
    profile = file.profile(name)
    if profile is None:
        raise unknown_profile(name, file.names(), file.path)
    profile["kafka_api"]["sasl"] = _sasl(access)
    file.save()


def _sasl(access: RolloutClients) -> dict[str, str]:
    data = access.journal.data
    return {"user": data["user"], "password": data["password"], "mechanism": data["mechanism"]}


def _mark_restricted_users(access: RolloutClients, granted: Iterable[str]) -> None:
    """Put the users that the enforced ACLs restrict into `RESTRICTED_ROLE`, if they will have no ACL of their own."""
    client = access.cluster()
    config = client.config.values()
    users = set(client.security.users()) - set(superusers(config))
    if not users or not acls_enforced(config):
        return
    with access.kafka() as kafka:
        acls = set(kafka.acls.describe([EVERY_ACL]))
    unrestricted = {user for user in granted if acls.issuperset(_acls_for([user]))}
    with_acls = {acl.principal for acl in acls.difference(_acls_for(granted))}
    if names := sorted(user for user in users - unrestricted if f"User:{user}" not in with_acls):
        if RESTRICTED_ROLE not in client.security.roles():
            client.security.create_role(RESTRICTED_ROLE)
        client.security.assign_role(
            RESTRICTED_ROLE, [{"name": name, "principal_type": "User"} for name in names]
        )


def _in_roles(access: RolloutClients, principals: set[str | None]) -> set[str]:
    """Return the users that have ACLs through a role."""
    client = access.cluster()
    names = [name for name in client.security.roles() if f"RedpandaRole:{name}" in principals]
    return {member["name"] for name in names for member in client.security.role_members(name)}


def _acls_for(users: Iterable[str]) -> Iterable[Acl]:
    for user in users:
        of_user = (f"User:{user}", "*")
        for resource, operation in _EVERYTHING:
            yield Acl(resource, "*", "literal", *of_user, operation, "allow")
        for operation in _CLUSTER_OPERATIONS:
            yield Acl("cluster", CLUSTER_NAME, "literal", *of_user, operation, "allow")


def _raise_first(errors: Iterable[RpkError | None]) -> None:
    for error in errors:
        if error is not None:
            raise OperationFailed(error.message, cause=error.cause, hint=error.hint)
