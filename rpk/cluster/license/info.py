"""`rpk cluster license info`."""

import time

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Pairs

EXAMPLES = (
    ("rpk cluster license info", "license status, expiry and the features that require a license"),
    ("rpk cluster license info --format json", "JSON output for scripts"),
)
OUTPUT = {
    "schema_version": "integer",
    "license_status": "string: valid, expired or not_present",
    "license_violation": "boolean",
    "enterprise_features_in_use": "list of strings",
    "organization": "string; this and the following fields are present only with a license",
    "type": "string",
    "expires": "string, a date",
    "expires_unix": "integer, Unix time in seconds",
    "license_expired": "boolean",
    "checksum_sha256": "string",
}


def command() -> None:
    """Show the license of a Redpanda cluster.

    The bundled engine does not require a license for any feature.
    """
    run = current()
    with admin.connect(run) as client:
        use = client.cluster.enterprise_features()
        license_ = client.cluster.license()
    features = [each["name"] for each in use.get("features") or () if each["enabled"]]
    data: dict[str, object] = {
        "license_status": use["license_status"],
        "license_violation": use["violation"],
        "enterprise_features_in_use": features,
    }
    pairs: list[tuple[str, object]] = [
        ("License status:", use["license_status"]),
        ("License violation:", use["violation"]),
        ("Enterprise features in use:", features),
    ]
    if license_:
        ends = int(license_["expires"])
        expired = ends <= time.time()
        date = time.strftime("%b %d %Y", time.gmtime(ends))
        data |= {
            "organization": license_["org"],
            "type": license_["type"],
            "expires": date,
            "expires_unix": ends,
            "license_expired": expired,
            "checksum_sha256": license_["sha256"],
        }
        pairs += [("Organization:", license_["org"]), ("Type:", license_["type"]), ("Expires:", date)]
        if expired:
            pairs.append(("License expired:", expired))
    run.out.document(data, Pairs(pairs))
