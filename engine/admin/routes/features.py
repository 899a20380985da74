"""Cluster versions and features. No feature needs a license."""

from engine.admin.errors import ApiError
from engine.admin.routing import Routes
from engine.admin.services.state import ClusterView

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
FEATURES = {
    "list_edits": True,
    "data_transforms": True,
    "role_based_access_control": True,
    "idempotency": True,
    "consumer_offsets": True,
    "membership": True,
    "seeds_driven_bootstrap": True,
    "cluster_topic_manifest_format_v2": True,
    "node_local_core_assignment": False,
    "remote_labels": False,
}
"""The feature names that rpk and Redpanda's tools check, and whether each is reported as active."""

routes = Routes()


@routes.add("GET", "/v1/features")
async def list_features(state: ClusterView) -> object:
    """Report the cluster version and the state of each feature."""
    active, original = state.cluster_versions()
    return {
        "cluster_version": active,
        "original_cluster_version": original,
        "node_earliest_version": state.versions.earliest,
        "node_latest_version": state.versions.latest,
        "features": [
            {"name": name, "state": "active" if is_active else "unavailable", "was_active": is_active}
            for name, is_active in FEATURES.items()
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
    raise ApiError(
        400, "Nothing here needs a license: every feature is available without one", "NO_LICENSE_NEEDED"
    )
