"""The transforms of a cluster, as its Admin API lists them."""

from typing import TYPE_CHECKING

from rpk.out.errors import NotFound

if TYPE_CHECKING:
    from typing import Any

    from rpk.client.admin import AdminClient


def list_transforms(admin: AdminClient) -> list[dict[str, Any]]:
    """Return all transforms sorted by name, with defaults for the empty fields that the broker omits."""
    transforms = admin.transforms.all()
    empty = {"input_topic": "", "output_topics": [], "status": [], "environment": []}
    return sorted(
        ({**each, **{key: each.get(key) or value for key, value in empty.items()}} for each in transforms),
        key=lambda each: str(each["name"]),
    )


def find_transform(admin: AdminClient, name: str) -> dict[str, Any]:
    """Return the transform with this name. Raises NotFound."""
    for each in list_transforms(admin):
        if each["name"] == name:
            return each
    raise NotFound(
        f"transform {name} does not exist", hint="rpk transform list shows the deployed transforms"
    )


def partition_errors(transform: dict[str, Any]) -> list[str]:
    """Return an error description for each partition on which the transform has stopped."""
    errors = (
        describe_error(transform, status)
        for status in transform["status"]
        if status.get("status") == "errored"
    )
    return [error for error in errors if error]


def describe_error(transform: dict[str, Any], status: dict[str, Any]) -> str:
    """Describe a transform's error on one partition, with its offset and line; empty if none is reported."""
    if not status.get("error"):
        return ""
    where = f"{transform['input_topic']}/{status.get('partition')}"
    if "offset" in status:
        where += f" offset {status['offset']}"
    if "line" in status:
        where += f", line {status['line']}"
    return f"{where}: {status['error']}"
