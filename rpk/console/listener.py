"""The console's listening socket, and the host names and origins that it accepts."""

import errno
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path
from urllib.parse import unquote, urlsplit

from rpk.config.endpoints import parse_host_port
from rpk.config.settings import split_address
from rpk.out.errors import OperationFailed, UsageError
from rpk.system.ports import check_free

HOST, PORT = "127.0.0.1", 8080
PORTS_TRIED = 100


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """A listening socket, and how it is exposed."""

    socket: socket.socket
    url: str
    needs_login: bool
    cert: str = ""
    key: str = ""
    names: frozenset[str] = frozenset()
    """Host names besides localhost. `*.example.com` matches one label, as in a certificate."""
    public_origin: str = ""
    prefix: str = ""
    """The path of the public URL without its last slash; a proxy may or may not strip it."""

    def accepts_host(self, header: str) -> bool:
        """Whether the Host header names this console. Another name may have been rebound to its address."""
        try:
            name = (urlsplit(f"//{header}").hostname or "").removesuffix(".")
        except ValueError:
            return False
        try:
            return ip_address(name).is_loopback or self.needs_login
        except ValueError:
            wildcard = "*." + name.partition(".")[2]
            return name.rpartition(".")[2] == "localhost" or not self.names.isdisjoint((name, wildcard))

    def accepts_origin(self, origin: str | None, host: str, fetch_site: str | None) -> bool:
        """Whether a request comes from the console's own page, or from no page at all."""
        if origin is None:
            return fetch_site in (None, "same-origin", "none")
        if origin == self.public_origin:
            return True
        if self.public_origin and not self.cert:
            return False  # a page that bypassed the proxy would send passwords without TLS
        # The browser's own verdict also holds behind a proxy that rewrites Host.
        return fetch_site == "same-origin" or origin == f"{'https' if self.cert else 'http'}://{host}"


@contextmanager
def open_listener(listen: str, cert: str, key: str, public_url: str) -> Iterator[Listener]:
    """Validate the flags and bind. Raises UsageError for an unsafe combination, OperationFailed if binding fails."""
    host, port = _address(listen)
    origin, prefix = _public(public_url)
    names = {*_certificate_names(cert, key), *filter(None, [urlsplit(origin).hostname])}
    family, address = _resolve(host, port)
    is_exposed = not ip_address(address.partition("%")[0]).is_loopback
    if is_exposed and not (cert or origin):
        raise UsageError(
            f"--listen {listen} is not a loopback address, so the console requires TLS",
            hint="add --cert and --key, or --public-url https://… if a reverse proxy terminates TLS",
        )
    if is_exposed:
        names |= {socket.gethostname().lower()}
    with _bind(family, address, port, tries=1 if listen else PORTS_TRIED) as bound:
        shown = socket.gethostname() if address in ("0.0.0.0", "::") else f"[{host}]" if ":" in host else host
        own_url = f"{'https' if cert else 'http'}://{shown}:{bound.getsockname()[1]}/"
        yield Listener(
            socket=bound,
            url=f"{origin}{prefix}/" if origin else own_url,
            needs_login=is_exposed or bool(origin),
            cert=cert,
            key=key or cert,
            names=frozenset({*names, host.lower()}),
            public_origin=origin,
            prefix=unquote(prefix),
        )


def _address(listen: str) -> tuple[str, int]:
    if listen.isascii() and listen.isdecimal():
        listen = f"{HOST}:{listen}"
    if listen.startswith(":") and listen.count(":") == 1:
        listen = f"0.0.0.0{listen}"
    is_any_port = listen.endswith(":0")
    try:
        host, port = split_address(parse_host_port(listen.removesuffix(":0") or HOST, PORT))
    except UsageError as error:
        raise UsageError(f"--listen: {error.message}", hint=f"for example --listen {HOST}:{PORT}") from error
    return host, 0 if is_any_port else port


def _public(url: str) -> tuple[str, str]:
    """Return the origin as browsers write it, and the path."""
    if not url:
        return "", ""
    try:
        parts = urlsplit(url)
        host, port = (parts.hostname or "").encode("idna").decode(), parts.port
    except ValueError as error:
        raise UsageError(f"--public-url {url} is not a valid URL", cause=str(error)) from error
    if parts.scheme != "https" or not host or parts.query or parts.fragment or parts.username:
        raise UsageError(
            "--public-url must be an https:// URL without credentials, query or fragment",
            hint="for example --public-url https://tools.example.com/kafka/",
        )
    host = f"[{host}]" if ":" in host else host
    return f"https://{host}{'' if port in (None, 443) else f':{port}'}", parts.path.rstrip("/")


def _certificate_names(cert: str, key: str) -> list[str]:
    """Check that the certificate and key can be served, and return the certificate's DNS names."""
    if not cert:
        if key:
            raise UsageError("--key requires --cert")
        return []
    from cryptography import x509

    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(cert, key or None, password=b"")
        extensions = x509.load_pem_x509_certificate(Path(cert).read_bytes()).extensions
    except (OSError, ValueError) as error:
        raise UsageError(
            f"cannot load the certificate {cert} with the key in {key or cert}",
            cause=getattr(error, "strerror", None) or str(error),
            hint="use a PEM certificate and its unencrypted private key",
        ) from error
    alternative_names = [
        each.value for each in extensions if isinstance(each.value, x509.SubjectAlternativeName)
    ]
    return [name.lower() for each in alternative_names for name in each.get_values_for_type(x509.DNSName)]


def _resolve(host: str, port: int) -> tuple[socket.AddressFamily, str]:
    try:
        candidates = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        raise UsageError(f"--listen: cannot resolve {host}", cause=str(error)) from error
    family, *_, address = min(candidates, key=lambda each: each[0] != socket.AF_INET)
    return family, str(address[0])


def _bind(family: socket.AddressFamily, address: str, port: int, *, tries: int) -> socket.socket:
    while True:
        try:
            check_free(address, port)
            return socket.create_server((address, port), family=family)
        except OSError as error:
            tries -= 1
            if error.errno != errno.EADDRINUSE or not tries:
                raise OperationFailed(
                    f"cannot listen on {address}:{port}",
                    cause=(error.strerror or "").partition(" (while")[0],
                    hint="choose another address with --listen HOST:PORT",
                ) from error
            port += 1
