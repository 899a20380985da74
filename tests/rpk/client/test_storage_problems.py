"""The advice for a storage problem names the properties of the provider in use."""

import pytest

from rpk.client.storage_problems import describe_problem


def described(kind, **fields):
    return describe_problem(
        {"kind": kind, "nodes": [0], "partitions": [], "waiting_bytes": 0, "reason": "{r}"} | fields
    )


@pytest.mark.parametrize(
    ("kind", "on_s3", "on_azure"),
    [
        ("keys", "cloud_storage_access_key", "cloud_storage_azure_shared_key"),
        ("bucket", "cloud_storage_bucket", "cloud_storage_azure_container"),
        ("unreachable", "cloud_storage_url_style", "cloud_storage_azure_storage_account"),
    ],
)
def test_advice_names_the_properties_of_the_provider(kind, on_s3, on_azure):
    azure = described(kind, provider="azure").fix
    assert (on_azure in azure, on_s3 in azure) == (True, False)
    assert on_s3 in described(kind, provider="s3").fix
    assert on_s3 in described(kind).fix
