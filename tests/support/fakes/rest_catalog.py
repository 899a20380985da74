"""An in-memory Iceberg REST catalog on loopback, with only the endpoints needed to write and read tables."""

import json
from collections import namedtuple
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Event, Lock, Thread

from pyiceberg.catalog.rest import CreateTableRequest
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.table import CommitTableRequest
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.update import AddSnapshotUpdate, update_table_metadata

Request = namedtuple("Request", "method path headers body")


class _Handler(BaseHTTPRequestHandler):
    def __init__(self, catalog, *arguments):
        self.catalog, self.tables, self.lock = catalog, catalog.tables, catalog.lock
        super().__init__(*arguments)

    def log_message(self, *_):
        pass

    def respond(self, status, body=None):
        data = json.dumps(body or {}).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data)

    def respond_with_error(self, status, kind):
        self.respond(status, {"error": {"message": kind, "type": kind, "code": status}})

    def table(self, name):
        metadata = self.tables.get(name)
        if metadata is None:
            return self.respond_with_error(404, "NoSuchTableException")
        shown = json.loads(metadata.model_dump_json(exclude_none=True)) | self.catalog.overrides
        return self.respond(
            200,
            {"metadata-location": f"memory/{name}", "metadata": shown, "config": self.catalog.table_config},
        )

    def is_intercepted(self, body=b""):
        self.catalog.requests.append(Request(self.command, self.path, self.headers, body))
        override = self.catalog.intercept(self.catalog.requests[-1])
        if isinstance(override, int):
            self.respond_with_error(override, HTTPStatus(override).phrase)
        elif override is not None:
            self.respond(200, override)
        return override is not None

    def do_GET(self):
        if self.is_intercepted():
            return
        path = self.path.partition("?")[0]
        if path == "/v1/config":
            self.respond(200, {"defaults": {}, "overrides": {}})
        elif "/tables/" in path:
            name = path.rpartition("/")[2]
            if name in self.catalog.silent:
                self.catalog.unanswered.append(name)
                self.catalog.closed.wait()
            else:
                self.table(name)
        else:
            self.respond(200, {"namespace": ["redpanda"], "properties": {}})

    do_HEAD = do_GET

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.is_intercepted(body):
            return
        with self.lock:
            if self.path == "/v1/namespaces":
                self.respond(200, {"namespace": ["redpanda"], "properties": {}})
            elif self.path.endswith("/tables"):
                request_body = CreateTableRequest.model_validate_json(body)
                self.tables[request_body.name] = new_table_metadata(
                    request_body.table_schema,
                    request_body.partition_spec,
                    request_body.write_order,
                    request_body.location,
                    request_body.properties,
                )
                self.table(request_body.name)
            else:
                self.commit(self.path.rpartition("/")[2], CommitTableRequest.model_validate_json(body))

    def do_DELETE(self):
        if self.is_intercepted():
            return
        path, _, query = self.path.lower().partition("?")
        if "purgerequested=true" in query:  # as AWS Glue does
            self.respond_with_error(400, "PurgeRequested cannot be true")
        else:
            del self.tables[path.rpartition("/")[2]]
            self.respond(200)

    def commit(self, name, request_body):
        is_append = any(isinstance(each, AddSnapshotUpdate) for each in request_body.updates)
        apply = partial(self.catalog.apply, name, request_body)
        status = self.catalog.on_append(apply) if is_append else apply()
        if status == 200:
            self.table(name)
        else:
            self.respond_with_error(status, HTTPStatus(status).phrase)


class RestCatalogServer:
    """A context manager that runs the catalog and yields its URL. Tests inject faults through its attributes."""

    def __init__(self, tls=None, port=0):
        """Configure the server. With an SSL context in `tls`, its URL uses https://localhost."""
        self._tls, self._port = tls, port
        self.requests, self.table_config = [], {}
        self.intercept = lambda _request: None
        """A hook that returns an error status or a response body, or None for the normal response."""
        self.tables, self.lock, self.closed = {}, Lock(), Event()
        self.on_append = lambda apply: apply()
        """A hook that returns the status of a commit that adds a snapshot; calling `apply` performs the commit."""
        self.silent = set()
        """The tables whose load requests never get a response."""
        self.unanswered = []
        self.overrides = {}
        """Table metadata fields to override in responses."""

    def apply(self, name, request_body):
        """Apply a commit and return the HTTP status."""
        try:
            for requirement in request_body.requirements:
                requirement.validate(self.tables[name])
        except CommitFailedException:
            return 409
        self.tables[name] = update_table_metadata(self.tables[name], request_body.updates)
        return 200

    def __enter__(self):
        self._server = ThreadingHTTPServer(("127.0.0.1", self._port), partial(_Handler, self))
        if self._tls is not None:
            self._server.socket = self._tls.wrap_socket(self._server.socket, server_side=True)
        Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return f"{'https://localhost' if self._tls else 'http://127.0.0.1'}:{self._server.server_port}"

    def __exit__(self, *_):
        self.closed.set()
        self._server.shutdown()
        self._server.server_close()
