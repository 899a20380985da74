"""The client settings that shorten failover, for rpk's own clients and those that it configures."""

LIBRDKAFKA_FAILOVER = {
    # A leader that loses power closes no connection. A refresh finds its successor before requests time out.
    "topic.metadata.refresh.interval.ms": 5000,
    # Otherwise three intervals, so 15 s without a refresh would discard all leaders. The Java client, which may
    # be given the same properties, has this default.
    "metadata.max.age.ms": 300_000,
}
JAVA_FAILOVER = {"metadata.max.age.ms": "5000"}
"""The Java client's refresh interval. It redirects fetches; other requests in flight wait for their timeout."""
