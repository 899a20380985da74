"""Tiered storage: its problems, lost archives and whole-cluster restore."""

from typing import Annotated

from msgspec import Meta, Struct
from starlette.requests import Request
from starlette.responses import Response

from engine.admin.access import AdminAccess
from engine.admin.body import read_as
from engine.admin.responses import json_response
from engine.admin.routing import Routes
from engine.http.audited import USER
from engine.tiered.service import ObjectStorage

routes = Routes()


class Restore(Struct):
    """The cluster to restore; by default the only other one in the bucket."""

    cluster_uuid_override: str | None = None


class Reset(Struct):
    """The partitions whose archives to reset, each as TOPIC/PARTITION."""

    partitions: Annotated[list[str], Meta(min_length=1)]


@routes.add("GET", "/v1/cloud_storage/problems")
async def list_problems(storage: ObjectStorage) -> object:
    """Check tiered storage and list its problems."""
    return {"problems": list(await storage.problems())}


@routes.add("GET", "/v1/cloud_storage/lost")
async def list_lost_archives(storage: ObjectStorage) -> object:
    """List the partitions that stopped uploading because their manifests are missing."""
    return [
        {
            "topic": archive.topic,
            "partition": archive.partition,
            "lost_from": archive.lost_from,
            "lost_upto": archive.lost_upto,
        }
        for archive in await storage.lost_archives()
    ]


@routes.add("POST", "/v1/cloud_storage/reset_archive", dry_run=True)
async def reset_archive(request: Request, storage: ObjectStorage) -> object:
    """Abandon the lost archives of partitions and resume their uploads."""
    await storage.reset_archives((await read_as(request, Reset)).partitions)
    return {}


@routes.add("GET", "/v1/cloud_storage/automated_recovery")
async def restore_status(request: Request, storage: ObjectStorage, access: AdminAccess) -> object:
    """Report the progress of the latest cluster restore."""
    report = await storage.restore_report()
    # Items name users, ACLs and topics that other users may not list.
    return {**report.progress(), **report.plan(with_items=access.is_superuser(request.scope))}


@routes.add("POST", "/v1/cloud_storage/automated_recovery", dry_run=True)
async def start_restore(request: Request, storage: ObjectStorage) -> Response:
    """Start restoring another cluster from its backup in the bucket."""
    body = await read_as(request, Restore)
    report = await storage.start_restore(body.cluster_uuid_override, request.scope.get(USER))
    return json_response({"status": "Recovery initialized", **report.plan(with_items=True)}, 202)
