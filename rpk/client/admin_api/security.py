"""Admin API routes for users, roles and TLS."""

from typing import TYPE_CHECKING

from rpk.client.admin_api.area import Area, path
from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.admin import Json
    from rpk.client.admin_api.responses import (
        RoleMember,
    )


class Security(Area):
    """SCRAM users, roles, connected clients and join tokens."""

    def users(self) -> list[str]:
        return self._get("security/users") or []

    def create_user(self, name: str, password: str, mechanism: str) -> None:
        self._client.post(
            path("security/users"), {"username": name, "password": password, "algorithm": mechanism}
        )

    def update_user(self, name: str, password: str, mechanism: str) -> None:
        """Replace a user's password."""
        self._client.put(path("security/users", name), {"password": password, "algorithm": mechanism})

    def delete_user(self, name: str) -> None:
        self._client.delete(path("security/users", name))

    def roles(self, prefix: str | None = None, member: RoleMember | None = None) -> list[str]:
        """List the names of the roles, optionally only those with this prefix or member."""
        query = {"filter": prefix} if prefix else {}
        if member is not None:
            query |= {"principal": member["name"], "principal_type": member["principal_type"]}
        return [role["name"] for role in self._get("security/roles", **query).get("roles") or ()]

    def create_role(self, role: str) -> None:
        _role_name(role)
        self._client.post(path("security/roles"), {"role": role})

    def delete_role(self, role: str, *, with_acls: bool = True) -> None:
        """Delete a role, and by default its ACLs."""
        self._client.delete(path("security/roles", _role_name(role)), delete_acls=str(with_acls).lower())

    def role_members(self, role: str) -> list[RoleMember]:
        """List the members of a role. Raises NotFound for an unknown role."""
        return self._get("security/roles", _role_name(role)).get("members") or []

    def assign_role(self, role: str, members: Sequence[RoleMember]) -> None:
        self._client.post(path("security/roles", _role_name(role), "members"), {"add": members})

    def unassign_role(self, role: str, members: Sequence[RoleMember]) -> None:
        self._client.post(path("security/roles", _role_name(role), "members"), {"remove": members})

    def clients(self, address: str | None = None) -> Json:
        """Return a broker's current and recent Kafka and Admin API clients."""
        return self._get("security/clients", address=address)

    def create_join_token(self, valid_s: float, addresses: Sequence[str]) -> Json:
        """Create a token with which a new broker joins through these addresses."""
        return self._client.post(path("security/join_tokens"), {"valid_s": valid_s, "addresses": addresses})


class BrokerTls(Area):
    """The certificate and listener modes of one broker, changed while it runs."""

    def status(self, address: str | None = None) -> Json:
        """Return the certificate, the trusted CAs and the listener modes."""
        return self._get("security/tls", address=address)

    def signing_request(self) -> str:
        """Create a certificate signing request, in PEM."""
        return str(self._client.post(path("security/tls/request"))["request"])

    def install(self, certificate: str, authorities: str) -> None:
        """Install a signed certificate and the CAs to trust."""
        self._client.put(
            path("security/tls/certificate"), {"certificate": certificate, "authorities": authorities}
        )

    def renew(self, names: list[str]) -> None:
        """Have the broker sign a new certificate with its copy of the CA key, also valid for `names`."""
        self._client.post(path("security/tls/renew"), {"names": names})

    def remove(self) -> None:
        self._client.delete(path("security/tls"))

    def set_listeners(self, modes: Mapping[str, str], revert_after_s: int | None) -> None:
        """Set the TLS modes of listeners, named as in `status`. With `revert_after_s`, they revert unless confirmed."""
        names = {"open": "disabled", "both": "optional", "closed": "required"}
        body = {api: names[mode] for api, mode in modes.items()}
        self._client.put(path("security/tls/mode"), {**body, "revert_after_s": revert_after_s})

    def set_signer(self, authority: Mapping[str, str]) -> None:
        """Give the broker the CA's certificate and key, so that it can sign certificates."""
        self._client.put(path("security/tls/signer"), authority)

    def remove_signer(self) -> None:
        """Remove the CA's key from the broker."""
        self._client.delete(path("security/tls/signer"))


def _role_name(role: str) -> str:
    """Strip the principal type from a role. Raises UsageError for an empty name."""
    from engine.security.roles import ROLE_TYPE

    if not role:
        raise UsageError("the role name is empty", hint="list roles with rpk security role list")
    return role.removeprefix(f"{ROLE_TYPE}:")
