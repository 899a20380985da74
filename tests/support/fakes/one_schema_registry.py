"""A Schema Registry that has one JSON Schema under every ID, and can be made unavailable."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps({"schemaType": "JSON", "schema": json.dumps(self.server.schema)}).encode()
        if "/ids/" in self.path and self.path.partition("?")[0].endswith("/versions"):
            body = b"[]"
        status = 200 if self.server.is_available else 503
        if self.path.partition("?")[0].endswith(f"/ids/{self.server.unknown_id}"):
            status, body = (
                404,
                json.dumps({"error_code": self.server.error_code, "message": "not found"}).encode(),
            )
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_arguments):
        pass


class OneSchemaRegistry(ThreadingHTTPServer):
    """A context manager that serves at `address`."""

    def __init__(self, schema=None):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.schema, self.is_available = schema or {}, True
        self.unknown_id, self.error_code = None, 40403
        self.address = f"127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_exception):
        self.shutdown()
        self.server_close()
