"""An object store on a loopback port, with the requests for single objects that S3 and Azure's Blob service share."""

from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qs
from uuid import uuid4


class _Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def serve(self):
        server, key = self.server, self.path.partition("?")[0]
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        server.requests.append((self.command, self.path, self.headers))
        status, data = 200, b""
        if self.path.partition("?")[2].startswith(("upload", "partNumber")):
            data = self._multipart(key, body)
        elif self.command == "POST":
            status, data = server.post_status, server.post_body(body)
        elif server.refusals:
            status = server.refusals.pop()
        elif "list-type" in self.path:
            data = self._listing(key)
        elif key in server.objects and self.headers["If-None-Match"] and server.has_conditional_writes:
            status = 412
        elif self.command == "PUT":
            server.objects[key] = body
        elif key not in server.objects:
            status = 404
        elif self.command == "DELETE":
            del server.objects[key]
        else:
            data = server.objects[key]
        if status == 200 and (span := self.headers["Range"]):
            size, (first, last) = len(data), span.removeprefix("bytes=").split("-")
            status, data = 206, data[int(first) : int(last or size) + 1]
        self.send_response(status)
        if status == 206:
            self.send_header("Content-Range", f"bytes {first}-{int(first) + len(data) - 1}/{size}")
        self.send_header("Content-Length", str(len(data)))
        self.send_header("ETag", '"1"')
        self.send_header("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data)

    def _multipart(self, key, body):
        query = parse_qs(self.path.partition("?")[2])
        if "uploadId" not in query:
            return f"<Result><UploadId>{uuid4()}</UploadId></Result>".encode()
        parts = self.server.uploads.setdefault(query["uploadId"][0], {})
        if self.command == "PUT":
            parts[int(query["partNumber"][0])] = body
        elif self.command == "POST":
            self.server.objects[key] = b"".join(parts[number] for number in sorted(parts))
        return b"<Result><ETag>1</ETag></Result>"

    def _listing(self, bucket):
        bucket = f"{bucket.rstrip('/')}/"
        prefix = bucket + parse_qs(self.path.partition("?")[2]).get("prefix", [""])[0]
        rows = (
            f"<Contents><Key>{key.removeprefix(bucket)}</Key><Size>{len(data)}</Size>"
            "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for key, data in sorted(self.server.objects.items())
            if key.startswith(prefix)
        )
        return f"<ListBucketResult>{''.join(rows)}</ListBucketResult>".encode()

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


class _Server(ThreadingHTTPServer):
    request_queue_size = 64


@contextmanager
def loopback_store(post_status=501, *, port=0, tls=None, objects=()):
    """Yield a server with `objects` by path, recorded `requests` and client `settings`. A bulk delete gets
    `post_status`, and other requests first get the statuses in `refusals`.
    """
    with _Server(("127.0.0.1", port), _Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.objects, server.requests, server.post_status = dict(objects), [], post_status
        server.uploads, server.refusals, server.has_conditional_writes = {}, [], True
        server.post_body = lambda _request: b""
        server.settings = {
            "api_endpoint": "127.0.0.1",
            "api_endpoint_port": server.server_port,
            "disable_tls": tls is None,
        }
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
