"""The cluster versions whose stored data must remain readable."""

FORMATS = {
    14: ("e8b357fb", ["logs"]),
    15: ("44d08628", []),
    16: ("eba90b2a", ["users"]),
    17: ("d5f14c64", ["acls", "roles"]),
    18: ("8006d351", ["quotas"]),
    19: ("095ccf6e", ["consumer_groups", "transactions", "transforms"]),
    20: ("89986fb4", ["share_groups", "streams_groups", "schemas", "tiered", "iceberg"]),
    21: ("ee5124e5", ["tiered_compaction", "cloud_topics", "unmounted"]),
    22: ("70bdafd2", []),
    23: ("0792e890", ["on_write", "imports"]),
    24: ("dfe44854", ["cidr_acls"]),
    25: ("67345f6a", []),
    26: ("64f24137", []),
    27: ("87275367", []),
    28: ("a671c3eb", []),
    29: ("35b55024", []),
}
"""Cluster version → a commit that writes it, and the features of `stored_writer` that are new in that commit."""

PREVIOUS = "35b55024"
"""The newest release, whose interface is recorded. It may share its cluster version with an earlier one."""
