"""The `group.id` of rpk's consumers that join no group."""

PLACEHOLDER_GROUP = "rpk-without-a-group"
"""librdkafka requires a group ID and looks up its coordinator. rpk ignores the result, even a denial."""
