"""`rpk security rotate certificates`."""

from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed, RpkError
from rpk.out.output import ItemResult
from rpk.out.tables import Column
from rpk.security.certificate_ends import expiry_date
from rpk.security.rollout import begin, certificates, journal, recovery
from rpk.security.rollout.access import LOGIN

EXAMPLES = (
    ("rpk security rotate certificates", "new keys and certificates, valid for a year, without a restart"),
    ("rpk security rotate certificates --dry-run", "list the affected brokers"),
)
OUTPUT = {
    "name": "string, the id of the broker",
    "ok": "boolean",
    "error": "object or null",
    "ends": "string, the certificate's expiry date (UTC)",
}
DRY_RUN = True


def command() -> None:
    """Rotate every broker's key and certificate.

    The certificates are signed by the CA that rpk security enable created, so clients need no changes. A broker that rejects its
    new certificate keeps the old one. Each new certificate is verified by authenticating over TLS. Any superuser can
    run this, because the brokers hold the CA key.
    """
    run = current()
    directory = begin.directory_of(run)
    with journal.locked(directory):
        access = recovery.find_or_recover(run, directory)
        if not access.journal.is_done(LOGIN):
            raise NotFound(
                "the brokers' certificates are not managed by rpk, or the profile lacks their CA or a superuser's credentials",
                hint="run rpk security enable, or select a superuser's profile; certificate files set in redpanda.yaml are reloaded when replaced",
            )
        begin.check_tls(access)
        begin.update_members(access)
        if not access.journal.data["tls"]:
            raise OperationFailed(
                "the brokers' certificates are not managed by rpk",
                hint="replace the certificate files set in redpanda.yaml; brokers reload them automatically",
            )

        def renew(node: int) -> ItemResult:
            error: RpkError | None = None
            ends = None
            try:
                if not run.options.dry_run:
                    certificates.renew(access, node)
                    access.verify_login(node)
                ends = expiry_date(access.broker(node).tls.status()["certificate"])
            except RpkError as failure:
                error = failure
            return ItemResult(str(node), error, ends=ends)

        results = access.on_all(renew)
    columns = (Column("BROKER", "name"), Column("STATUS", "status"), Column("CERTIFICATE-EXPIRES", "ends"))
    run.out.results("broker", results, columns)
