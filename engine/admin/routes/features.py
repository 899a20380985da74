"""Cluster versions and features. No feature needs a license."""

from engine.admin.errors import ApiError
from engine.admin.routing import Routes
from engine.admin.services.state import ClusterView
from engine.controller.tables.versions import FEATURES, ROLES, TRANSFORMS

ENTERPRISE_FEATURES = (
    "audit_logging",
    "cloud_storage",
    "core_balancing_continuous",
    "fips",
    "gssapi",
    "leadership_pinning",
    "oidc",
    "partition_auto_balancing_continuous",
    "rbac",
    "schema_id_validation",
    "datalake_iceberg",
)
REDPANDA_FEATURES = {
    "idempotency": True,
    "consumer_offsets": True,
    "membership": True,
    "seeds_driven_bootstrap": True,
    "cluster_topic_manifest_format_v2": True,
    "node_local_core_assignment": False,
    "remote_labels": False,
}
"""Redpanda's feature names that tools check, and whether each is reported as active."""
REDPANDA_ALIASES = {"data_transforms": TRANSFORMS, "role_based_access_control": ROLES}
"""Redpanda's names for features that depend on the cluster version."""

routes = Routes()


@routes.add("GET", "/v1/features")
async def list_features(state: ClusterView) -> object:
    """Report the cluster version and the state of each feature."""
    active, original = state.cluster_versions()
    features = {name: since <= active for name, since in FEATURES.items()}
    features |= {alias: features[name] for alias, name in REDPANDA_ALIASES.items()}
    return {
        "cluster_version": active,
        "original_cluster_version": original,
        "node_earliest_version": state.versions.earliest,
        "node_latest_version": state.versions.latest,
        "features": [
            {"name": name, "state": "active" if is_active else "unavailable", "was_active": is_active}
            for name, is_active in (*features.items(), *REDPANDA_FEATURES.items())
        ],
    }


@routes.add("GET", "/v1/features/enterprise")
async def enterprise_features() -> object:
    """Report that no enterprise license is present or violated."""
    features = [{"name": name, "enabled": False} for name in ENTERPRISE_FEATURES]
    return {"license_status": "not_present", "violation": False, "features": features}


@routes.add("GET", "/v1/features/license")
async def get_license() -> object:
    """Report that no license is loaded."""
    return {"loaded": False}


@routes.add("PUT", "/v1/features/license")
async def set_license() -> None:
    """Reject a license, because no feature needs one."""
    # rpk cluster license set, including released versions, matches the text before the colon.
    raise ApiError(
        400, "Nothing here needs a license: every feature is available without one", "NO_LICENSE_NEEDED"
    )
