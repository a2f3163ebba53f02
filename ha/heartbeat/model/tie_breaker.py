# SPDX-License-Identifier: GPL-2.0-or-later
"""The `tie_breaker` directive: the third party that decides between two halves of the cluster.

ha.cf is readable by everybody, so passwords stand in a file of their own. A URL may still carry a token in its query:
messages show URLs through `public_url` only.
"""

from __future__ import annotations

import re
from typing import Literal, TypeAlias
from urllib.parse import urlsplit

from msgspec import Struct

from ha.heartbeat.model.time import parse_time_ms
from ha.lib.saved_text import ConfigError

MAX_TARGET_LENGTH = 1000
MAX_ENDPOINTS = 9
MAX_TIMEOUT_MS = 60_000
DEFAULT_TIMEOUT_MS = 2_000

TieBreakerKind: TypeAlias = Literal["ping", "lease", "http", "etcd", "s3"]

_KINDS: tuple[TieBreakerKind, ...] = ("ping", "lease", "http", "etcd", "s3")
_TLS_FILES = ("ca", "cert", "cert_key")
OPTIONS: dict[str, tuple[str, ...]] = {
    "lease": (),
    "http": _TLS_FILES,
    "etcd": ("key", "credentials", *_TLS_FILES),
    "s3": ("credentials", "region", *_TLS_FILES),
}
"""The NAME=VALUE words that each kind takes."""


class TieBreakerConfig(Struct, frozen=True):
    kind: TieBreakerKind
    target: str
    """A ping node or group, a folder on shared storage, the URL of an object, or etcd's URLs joined by commas."""
    timeout_ms: int = DEFAULT_TIMEOUT_MS
    """How long a half waits before it goes on without quorum. 0 for ping: see `HaCf.tie_breaker_wait_ms`."""
    key: str = ""
    """The etcd key that holds the claim."""
    region: str = "us-east-1"
    """The region in S3 signatures."""
    credentials: str = ""
    """The file with etcd's user and password, or with the S3 access key."""
    ca: str = ""
    """The file of trusted certificates; empty for those of the system."""
    cert: str = ""
    """The client certificate's file."""
    cert_key: str = ""
    """The file of its private key; empty if `cert` contains the key."""

    @property
    def public_name(self) -> str:
        """Return the kind and the target, without secrets. Nodes that ask the same server have the same name."""
        urls = sorted(map(public_url, self.target.split(","))) if self.kind == "etcd" else [public_url(self.target)]
        target = self.target if self.kind in ("ping", "lease") else ",".join(urls)
        return f"{self.kind} {target.rstrip('/')}" + (f" key={self.key}" if self.key else "")


def public_url(url: str) -> str:
    """Return `url` without the parts that may be secret: user, password, query and fragment."""
    without_user = re.sub(r"(^|//)[^/]*@", r"\1", url)
    return re.sub(r"//.*@", "//", re.split(r"[?#]", without_user)[0])  # a password may contain a slash


def parse(words: list[str]) -> TieBreakerConfig:
    """Parse `KIND TARGET [TIME] [NAME=VALUE...]`. Raises ValueError, whose text repeats no secret."""
    kind = next((known for known in _KINDS if known == words[0].lower()), None)
    if kind is None:
        raise ValueError(f"invalid kind {public_url(words[0])!r}: expected one of {', '.join(_KINDS)}")
    target, rest = words[1], words[2:]
    if kind == "ping":
        if rest:
            raise ConfigError("ping takes no time: ", "set deadping instead")
        return TieBreakerConfig("ping", target, 0)
    while kind == "etcd" and rest and rest[0].lower().startswith(("http://", "https://", ",")):
        target += f",{rest.pop(0)}"
    options = _parse_options(kind, [word for word in rest if "=" in word])
    timeout_ms = _parse_timeout([word for word in rest if "=" not in word])
    if any(len(word) > MAX_TARGET_LENGTH for word in (target, *options.values())):
        raise ValueError(f"more than {MAX_TARGET_LENGTH} characters")
    if kind == "lease":
        if not target.startswith("/"):
            raise ValueError(f"invalid folder {public_url(target)!r}: expected an absolute path on shared storage")
        return TieBreakerConfig("lease", target, timeout_ms)
    urls = [url for url in target.split(",") if url] if kind == "etcd" else [target]
    if not 0 < len(urls) <= MAX_ENDPOINTS:
        raise ValueError(f"etcd takes 1 to {MAX_ENDPOINTS} URLs")
    for url in urls:
        _check_url(kind, url)
    if options.keys() & _TLS_FILES and any(urlsplit(url).scheme != "https" for url in urls):
        raise ValueError("ca=, cert= and cert_key= need https URLs")
    return TieBreakerConfig(kind, ",".join(urls), timeout_ms, **options)


def _parse_timeout(words: list[str]) -> int:
    if len(words) > 1:
        raise ValueError("too many words: expected one time, and options as NAME=VALUE")
    timeout_ms = parse_time_ms(public_url(words[0])) if words else DEFAULT_TIMEOUT_MS
    if not 0 < timeout_ms <= MAX_TIMEOUT_MS:
        raise ValueError(f"the time is over 0 and at most {MAX_TIMEOUT_MS // 1000} s")
    return timeout_ms


def _parse_options(kind: str, words: list[str]) -> dict[str, str]:
    options: dict[str, str] = {}
    for word in words:
        name, _, value = word.partition("=")
        name = name.lower()
        if name not in OPTIONS[kind]:
            expected = ", ".join(OPTIONS[kind]) or "none"
            raise ValueError(f"invalid option {public_url(name)!r} for {kind}: expected {expected}")
        if name in options or not value or not value.isprintable():
            raise ValueError(f"{name}= takes one printable value")
        if name in ("credentials", *_TLS_FILES) and not value.startswith("/"):
            raise ValueError(f"{name}= takes the absolute path of a file")
        if name == "region" and not re.fullmatch(r"[\w-]+", value, re.ASCII):
            raise ValueError(f"invalid region {value!r}: expected a name such as eu-west-1")
        options[name] = value
    if kind == "etcd" and "key" not in options:
        raise ValueError("etcd needs key=NAME: a key that only this cluster uses")
    if kind == "s3" and "credentials" not in options:
        raise ValueError("s3 needs credentials=FILE: the file with the access key")
    if "cert_key" in options and "cert" not in options:
        raise ValueError("cert_key= needs cert=")
    return options


def _check_url(kind: str, url: str) -> None:
    shown = repr(public_url(url))
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise ValueError(f"invalid host or port in the URL {shown}") from None
    is_http = parts.scheme in ("http", "https") and bool(parts.hostname) and port != 0
    if kind == "etcd":
        if not is_http or parts.path.strip("/"):
            raise ValueError(f"invalid etcd endpoint {shown}: expected http://HOST:PORT, or https")
    elif not is_http or not parts.path.strip("/"):
        raise ValueError(f"invalid URL {shown}: expected http://HOST[:PORT]/PATH, or https")
    if parts.username is not None or parts.fragment or not url.isascii() or not url.isprintable():
        raise ValueError(f"{shown}: user names, fragments and letters outside ASCII are not allowed")
    if parts.query and kind != "http":
        raise ConfigError(f"{shown}: {kind} takes no query in its URL", "use credentials=FILE")
