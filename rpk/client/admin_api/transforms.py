"""Admin API routes for data transforms."""

from typing import TYPE_CHECKING

from rpk.client.admin_api.area import Area, path
from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from rpk.client.admin import Json


class Transforms(Area):
    """Deployed transforms."""

    def all(self) -> list[dict[str, Json]]:
        """List the transforms. The broker omits fields that are empty lists."""
        transforms = self._get("transform") or []
        if not isinstance(transforms, list) or not all(
            isinstance(each, dict) and "name" in each for each in transforms
        ):
            raise OperationFailed(
                "the response to GET /v1/transform is not a list of transforms", name="NOT_ADMIN_API"
            )
        return transforms

    def deploy(self, body: bytes, *, before_topic: bool = False) -> Json:
        """Deploy a transform; `body` is its JSON metadata followed by its code.

        `before_topic` allows an on-write transform whose topic does not exist yet.
        """
        query = {"before_topic": "true"} if before_topic else {}
        return self._client.post(path("transform/deploy"), body, **query)

    def set_paused(self, name: str, *, paused: bool) -> None:
        self._client.put(path("transform", name, "meta"), {"is_paused": paused})

    def resume(self, name: str, *, skip_deleted_input: bool = False) -> tuple[list[str], list[str]]:
        """Return the deleted input and any warnings. Only a dry run and a request to skip that input look for it."""
        body = {"is_paused": False} | ({"skip_deleted_input": True} if skip_deleted_input else {})
        response = self._client.put(path("transform", name, "meta"), body) or {}
        return response.get("deleted_input", []), response.get("warnings", [])

    def delete(self, name: str) -> None:
        self._client.delete(path("transform", name))
