"""A fake OpenID Connect provider that serves its discovery document and JWKS, and issues arbitrary tokens."""

import base64
import hmac
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

AUDIENCE = "redpanda"


class SigningKey:
    """A key pair with an id."""

    def __init__(self, key_id, kind="RS256"):
        self.key_id = key_id
        self.kind = kind
        self.private = (
            ec.generate_private_key(ec.SECP256R1())
            if kind == "ES256"
            else rsa.generate_private_key(public_exponent=65537, key_size=2048)
        )

    def public_text(self):
        """Return the public key in PEM form."""
        return self.private.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)

    def document(self):
        """Return the public key as a JWK."""
        algorithm = jwt.get_algorithm_by_name(self.kind)
        shown = json.loads(algorithm.to_jwk(self.private.public_key()))
        shown.pop("key_ops", None)
        return {**shown, "use": "sig", **({"kid": self.key_id} if self.key_id else {})}


def forged(token, algorithm, secret=b""):
    """Return the token's claims re-signed with `algorithm`: `none`, or HS256 with `secret`."""
    header = {"alg": algorithm, **{k: v for k, v in jwt.get_unverified_header(token).items() if k == "kid"}}
    signed = f"{encoded(json.dumps(header).encode())}.{token.split('.')[1]}"
    signature = hmac.digest(secret, signed.encode(), "sha256") if secret else b""
    return f"{signed}.{encoded(signature)}"


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Provider:
    """An OIDC provider that listens on a loopback port, by default a free one, until `close`."""

    def __init__(self, tls=None, port=0):
        self.keys = [SigningKey("first")]
        self.user_agents = set()
        self.jwks_requests = 0
        """The number of JWKS requests."""
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                provider.user_agents.add(self.headers["User-Agent"])
                provider._respond(self, provider.document(self.path))

            def do_POST(self):
                provider._respond(self, provider.granted(self))

            def log_message(self, *_):
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True)
        self._thread.start()
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"
        self.token_url = f"{self.url}/token"
        self.discovery_url = f"{self.url}/.well-known/openid-configuration"

    def document(self, path):
        if path == "/keys":
            self.jwks_requests += 1
            return {"keys": [key.document() for key in self.keys]}
        return {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}

    def granted(self, request):
        """Handle a client credentials grant (RFC 6749 section 4.4), accepting any credentials."""
        request.rfile.read(int(request.headers["Content-Length"]))
        login = base64.b64decode(request.headers["Authorization"].partition(" ")[2]).decode()
        token = self.token(login.partition(":")[0])
        return {"access_token": token, "token_type": "Bearer", "expires_in": 600}

    def _respond(self, request, document):
        body = json.dumps(document).encode()
        request.send_response(200)
        request.send_header("Content-Type", "application/json")
        request.send_header("Content-Length", str(len(body)))
        request.end_headers()
        request.wfile.write(body)

    def token(self, user="alice", *, key=None, seconds=600, headers=None, **claims):
        """Return a signed token, valid by default. `claims` override the defaults, and None omits a claim."""
        key = key or self.keys[0]
        now = time.time()
        all_claims = {
            "iss": self.url,
            "aud": AUDIENCE,
            "sub": user,
            "iat": now,
            "exp": now + seconds,
            **claims,
        }
        return jwt.encode(
            {name: value for name, value in all_claims.items() if value is not None},
            jwt.PyJWK(jwt.get_algorithm_by_name(key.kind).to_jwk(key.private, as_dict=True), key.kind),
            algorithm=key.kind,
            headers={"kid": key.key_id} if headers is None else headers,
        )

    def close(self):
        self._server.shutdown()
        self._server.server_close()
        self._thread.join(10)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
