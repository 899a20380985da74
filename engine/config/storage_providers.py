"""Object storage providers: their properties, URL formats and conditional write preconditions."""

from typing import NamedTuple


class Provider(NamedTuple):
    """A kind of object storage. A server's capabilities are probed at run time."""

    name: str
    """A stable identifier, which the Admin API reports."""
    bucket_term: str
    bucket_property: str
    key_properties: tuple[str, ...]
    endpoint_properties: tuple[str, ...]
    root: str
    """The template of the URI prefix by which other programs address the objects."""
    schemes: frozenset[str]
    """The URI schemes that other programs use for it."""
    precondition: str
    """The precondition of a conditional write, which fails if the object exists."""

    def is_path_style(self, host: str | None, url_style: str | None) -> bool:
        """Return whether URLs name the bucket (on Azure, the account) in the path instead of the host name.

        `host` is None for the provider's own endpoint.
        """
        if self is AZURE:  # only its emulator does
            return host is not None and (host == "localhost" or host.replace(".", "").isdigit())
        return host is not None if url_style is None else url_style == "path"


_ENDPOINT = (
    "cloud_storage_api_endpoint",
    "cloud_storage_api_endpoint_port",
    "cloud_storage_disable_tls",
    "cloud_storage_trust_file",
)
S3 = Provider(
    name="s3",
    bucket_term="bucket",
    bucket_property="cloud_storage_bucket",
    key_properties=("cloud_storage_access_key", "cloud_storage_secret_key"),
    endpoint_properties=(*_ENDPOINT, "cloud_storage_url_style"),
    root="s3://{bucket}/",
    schemes=frozenset({"s3", "s3a", "s3n", "gs"}),
    precondition="If-None-Match: *",
)
"""Amazon S3 and compatible servers.

Google Cloud Storage applies If-None-Match only to reads. It also rejects its own x-goog-if-generation-match
header in a signed S3 request, because that request has x-amz headers.
"""
AZURE = Provider(
    name="azure",
    bucket_term="container",
    bucket_property="cloud_storage_azure_container",
    key_properties=("cloud_storage_azure_storage_account", "cloud_storage_azure_shared_key"),
    endpoint_properties=("cloud_storage_azure_storage_account", *_ENDPOINT),
    root="abfss://{bucket}@{account}.dfs.core.windows.net/",
    schemes=frozenset({"abfs", "abfss", "wasb", "wasbs"}),
    precondition="If-None-Match: *",
)
DIRECTORY = Provider(
    name="directory",
    bucket_term="directory",
    bucket_property="cloud_storage_bucket",
    key_properties=(),
    endpoint_properties=(),
    root="file://{bucket}/",
    schemes=frozenset({"file"}),
    precondition="hard links",
)
PROVIDERS = {each.name: each for each in (S3, AZURE, DIRECTORY)}


def service_provider(azure_storage_account: object) -> Provider:
    """Return the provider of a bucket that is not a directory."""
    return S3 if azure_storage_account is None else AZURE
