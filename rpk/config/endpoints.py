"""Parsing of network addresses: `host:port`, and the URLs of the HTTP APIs."""

from typing import NamedTuple

from rpk.out.errors import ConfigError

HTTP_PORT, HTTPS_PORT = 80, 443


class Endpoint(NamedTuple):
    """The location of an HTTP API, or of one resource."""

    host_port: str
    https: bool = False
    path: str = ""
    """Empty, or starts with a slash."""

    @property
    def url(self) -> str:
        """The URL, always with a port."""
        return f"{'https' if self.https else 'http'}://{self.host_port}{self.path}"

    @property
    def address(self) -> str:
        """The form used in settings and messages: `host:port` for plain HTTP without a path, otherwise the URL."""
        return self.url if self.https or self.path else self.host_port


def parse_endpoint(text: str, default_port: int = HTTP_PORT) -> Endpoint:
    """Parse `[SCHEME://]HOST[:PORT][/PATH]`; `default_port` applies only without http:// or https://. Raises ConfigError."""
    scheme, _, rest = text.partition("://") if "://" in text else ("", "", text)
    if "@" in rest:  # not quoted in the message, since it may contain a password
        raise ConfigError(
            "an address cannot contain credentials",
            hint="set user and pass, or registry.user and registry.pass; write an @ in a path as %40",
        )
    ports = {"": default_port, "tcp": default_port, "http": HTTP_PORT, "https": HTTPS_PORT}
    if scheme.lower() not in ports:
        raise ConfigError(f"{text!r} has an unsupported scheme", hint="use http://, https:// or host:port")
    if "?" in rest or "#" in rest:
        raise ConfigError(f"{text!r} has a query or a fragment", hint="remove everything after the path")
    authority, slash, path = rest.partition("/")
    return Endpoint(
        parse_host_port(authority, ports[scheme.lower()]),
        scheme.lower() == "https",
        (slash + path).rstrip("/"),
    )


def parse_host_port(text: str, default_port: int) -> str:
    """Return `host:port` or `[v6]:port`, with the default port filled in. Raises ConfigError."""
    host, separator, port = text.rpartition(":")
    if not separator or text.endswith("]"):  # no port at all
        host, port = text, str(default_port)
    elif ":" in host and not host.startswith("["):  # a bare IPv6 address, or nonsense
        bare = all(letter in "0123456789abcdefABCDEF:." for letter in text)
        host, port = (f"[{text}]", str(default_port)) if bare else ("", "")
    if not host or not port.isascii() or not port.isdigit() or not 0 < int(port) < 65536:
        raise ConfigError(
            f"{text!r} is not a valid address", hint="use host:port, for example localhost:9092"
        )
    return f"{host}:{int(port)}"


def join_host_port(host: str, port: int) -> str:
    """Return `host:port`, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def host_port(address: str) -> str:
    """Return a parsed address without its scheme and path."""
    return address.split("://", 1)[-1].partition("/")[0]
