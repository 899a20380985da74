"""The table of SCRAM users and their credentials. It never holds a password.

`secret`, created with the first user, lets all brokers simulate the same SCRAM exchange for a nonexistent
user.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

from msgspec import Struct, convert, to_builtins

from engine.controller.tables.records import Json, Record, RecordKind, string
from engine.security.scram import HASHES, ScramCredential


@dataclass(frozen=True, slots=True, kw_only=True)
class CredentialSet:
    """A user's credential for one mechanism was created or replaced."""

    user: str
    credential: ScramCredential
    account_id: str = ""
    """The `Account.id` of a new user; ignored if the user exists."""

    def to_json(self) -> dict[str, Json]:
        account = {"account_id": self.account_id} if self.account_id else {}
        return {"user": self.user, **to_builtins(self.credential), **account}

    @classmethod
    def from_json(cls, body: dict[str, object]) -> CredentialSet:
        credential = convert(body, ScramCredential)
        if credential.mechanism not in HASHES:
            raise ValueError(f"unknown mechanism {credential.mechanism!r}")
        return cls(
            user=string(body["user"]), credential=credential, account_id=string(body.get("account_id", ""))
        )


class CredentialRemoved(Struct, frozen=True, kw_only=True):
    """A user's credential for one mechanism was deleted. Deleting the last one deletes the user."""

    user: str
    mechanism: str


class LoginSecretSet(Struct, frozen=True, kw_only=True):
    """The secret for simulated SCRAM exchanges, `Users.secret`, was set."""

    secret: bytes


KINDS = (
    RecordKind(name="scram_credential", version=1, type=CredentialSet),
    RecordKind(name="scram_credential_removed", version=1, type=CredentialRemoved),
    RecordKind(name="login_secret", version=1, type=LoginSecretSet),
)


@dataclass(frozen=True, slots=True)
class Account:
    """One user, from its creation to its deletion. A session holds this object, and compares it by identity."""

    id: str
    """Identifies the account across a snapshot. Empty if it was restored, or created before cluster version 27."""


@dataclass(slots=True)
class Users:
    """SCRAM users and their credentials. Modified only by `replay`."""

    by_name: dict[str, dict[str, ScramCredential]] = field(default_factory=dict)
    """User → mechanism → credential."""
    secret: bytes = b""
    accounts: dict[str, Account] = field(default_factory=dict)

    def credential(self, user: str, mechanism: str) -> ScramCredential | None:
        """Return the user's credential for the mechanism, or None."""
        return self.by_name.get(user, {}).get(mechanism)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case CredentialSet():
                self.by_name.setdefault(record.user, {})[record.credential.mechanism] = record.credential
                self.accounts.setdefault(record.user, Account(record.account_id))
            case CredentialRemoved():
                credentials = self.by_name.get(record.user, {})
                credentials.pop(record.mechanism, None)
                if not credentials:
                    self.by_name.pop(record.user, None)
                    self.accounts.pop(record.user, None)
            case LoginSecretSet():
                self.secret = record.secret
            case _:
                return False
        return True

    def keep_accounts(self, previous: Users) -> None:
        """Take over the unchanged accounts of the table that a snapshot replaced, so that their sessions continue."""
        for user, account in previous.accounts.items():
            if self.accounts.get(user) == account:
                self.accounts[user] = account

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        if self.secret:
            yield LoginSecretSet(secret=self.secret)
        for user, credentials in self.by_name.items():
            for credential in credentials.values():
                yield CredentialSet(user=user, credential=credential, account_id=self.accounts[user].id)
