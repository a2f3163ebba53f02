# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource's check of readiness and health: its meta attributes, and the form in which an operation carries it.

The scheduler reads the meta attributes of a primitive and its template. It gives a valid check to the start and to each
recurring monitor, as one meta attribute of the operation. A monitor's op-digest covers that attribute, so a changed
check replaces the monitor and leaves the resource running.

Release 0.3.0 would run a check without its host and statuses, and so fail a healthy service. Such a check travels in an
attribute that this release does not read.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import chain
from urllib.parse import SplitResult, urlsplit

from msgspec import Struct

from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import (
    RESOURCE_META,
    about,
)
from ha.cib.language.values import exact_milliseconds
from ha.lib.masking import mask

KINDS = ("http", "tcp", "command")
HTTP_KEYS = ("host", "status")
ATTRIBUTES = {name.removeprefix("check-"): name for name in about(Topic.CHECK)}
"""The meta attribute for each key of `check` in YAML."""
IN_OPERATION = "ha_check"
"""The meta attribute of an operation that holds the encoded check."""
IN_OPERATION_WITH_HTTP_KEYS = "ha_http_check"
"""It takes the place of IN_OPERATION for a check with one of HTTP_KEYS."""
OPERATION_ATTRIBUTES: tuple[str, ...] = (IN_OPERATION, IN_OPERATION_WITH_HTTP_KEYS)
DEFAULT_TIMEOUT_MS = RESOURCE_META["check-timeout"].default_ms
DEFAULT_FAILURES = int(RESOURCE_META["check-failures"].default)
MAX_TIMEOUT_MS = 3_600_000

_EXPECTED = {
    "http": "a URL such as http://127.0.0.1:8080/ready",
    "tcp": "a host and a port, such as 127.0.0.1:5432 or [::1]:5432",
    "command": "the name of an executable in /etc/ha.d/check.d, without a path or arguments",
    "host": "a host name in ASCII, with or without a port, such as shop.example.org",
    "status": "HTTP statuses from 200 to 599, such as 200,401",
    "timeout": "a duration from 1ms to 1h, such as 2s",
    "failures": "a whole number from 1 to 999999",
}


class CheckError(ValueError):
    """A check is invalid. `key` is the key of ATTRIBUTES that has the mistake."""

    def __init__(self, key: str, text: str) -> None:
        super().__init__(text)
        self.key = key


class Check(Struct, frozen=True):
    kind: str
    """One of KINDS."""
    target: str
    """The URL, the host and port, or the name of the command."""
    timeout_ms: int = DEFAULT_TIMEOUT_MS
    failures: int = DEFAULT_FAILURES
    host: str = ""
    """The name for the Host header and for TLS, in place of the URL's."""
    statuses: tuple[int, ...] = ()
    """The HTTP statuses that pass, in ascending order. Without any, those from 200 to 399 do."""

    @property
    def has_http_keys(self) -> bool:
        return bool(self.host or self.statuses)

    def values(self) -> dict[str, str]:
        """Return the values from which `check_from` makes this check."""
        values = {
            self.kind: self.target, "timeout": f"{self.timeout_ms}ms", "failures": str(self.failures),
            "host": self.host, "status": ",".join(map(str, self.statuses)),
        }  # fmt: skip
        return {key: value for key, value in values.items() if value}

    def __str__(self) -> str:
        """Return the check's name in messages. It lacks the account and query of a URL, and a token in its path."""
        if self.kind != "http":
            return f"check {self.target}"
        url = urlsplit(self.target)
        return mask(f"check {url.scheme}://{url.netloc.rpartition('@')[2]}{url.path}")


def read_check(meta: Mapping[str, str]) -> Check | None:
    """Return the check that a resource's meta attributes define, or None. Raises CheckError.

    An empty value counts as absent.
    """
    values = {key: meta[name] for key, name in ATTRIBUTES.items() if meta.get(name)}
    return check_from(values) if values.keys() & KINDS else None


def check_from(values: Mapping[str, str]) -> Check:
    """Return the check for values by the keys of ATTRIBUTES. Raises CheckError."""
    kinds = [kind for kind in KINDS if kind in values]
    if not kinds:
        raise CheckError(KINDS[0], "a check needs one of http, tcp and command")
    if len(kinds) > 1:
        raise CheckError(kinds[1], f"a check has either {kinds[0]} or {kinds[1]}")
    for key, value in values.items():
        if key not in ATTRIBUTES:
            raise CheckError(key, f"a check has no key {key[:100]!r}")
        if key in HTTP_KEYS and kinds != ["http"]:
            raise CheckError(key, f"{ATTRIBUTES[key]} belongs to an HTTP check, but this one has {kinds[0]}")
        if not _is_valid(key, value):
            shown = "" if _may_have_secret(value) else f" {value[:100]!r}"
            raise CheckError(key, f"invalid {ATTRIBUTES[key]}{shown}: expected {_EXPECTED[key]}")
    timeout_ms = exact_milliseconds(values.get("timeout", "")) or DEFAULT_TIMEOUT_MS
    failures = int(values.get("failures", DEFAULT_FAILURES))
    statuses = tuple(sorted(set(map(int, status_words(values.get("status", ""))))))
    return Check(kinds[0], values[kinds[0]], timeout_ms, failures, values.get("host", ""), statuses)


def status_words(text: str) -> list[str]:
    """Return the items of a list of statuses, which commas or spaces separate."""
    return re.findall("[^, ]+", text)


def _may_have_secret(value: str) -> bool:
    """Return True if an invalid value may be a mistyped URL with credentials."""
    as_url = f"http://host/{''.join(value.split())}"
    return "@" in value or "?" in value or mask(value) != value or mask(as_url) != as_url


def _is_valid(key: str, value: str) -> bool:
    match key:
        case "http":
            return (url := _with_host(value)) is not None and url.scheme in ("http", "https")
        case "tcp":
            url = _with_host(f"//{value}")
            return url is not None and url.port is not None and url.netloc == value and "@" not in value
        case "command":
            return re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,127}", value) is not None
        case "host":
            name = re.fullmatch(r"(?=[^:]{1,253}(?::|$))(?:[\w-]{1,63}\.)*[\w-]{1,63}\.?(:[0-9]+)?", value, re.ASCII)
            return name is not None and _with_host(f"//{value}") is not None
        case "status":
            words = status_words(value)
            return bool(words) and all(re.fullmatch("[2-5][0-9][0-9]", word) for word in words)
        case "timeout":
            return 0 < (exact_milliseconds(value) or 0) <= MAX_TIMEOUT_MS
        case _:
            return re.fullmatch(r"[0-9]{1,6}", value) is not None and int(value) > 0


def _with_host(text: str) -> SplitResult | None:
    """Return the parts of a URL, or None unless it has a valid host, and a valid port if any."""
    if " " in text or not text.isprintable():
        return None
    try:
        url = urlsplit(text)
        is_valid = url.port != 0 and re.fullmatch(r"([\w:%-]{1,63}(\.|$))+", url.hostname or "")
    except ValueError:
        return None
    return url if is_valid else None


def consults_check(operation: str, interval_ms: int) -> bool:
    """Return True for a start and for a recurring monitor."""
    return operation == ("monitor" if interval_ms else "start")


def for_operation(resource_meta: Mapping[str, str]) -> dict[str, str]:
    """Return the meta attributes that give a resource's check to an operation: none if it has no valid check."""
    try:
        check = read_check(resource_meta)
    except CheckError:
        return {}  # `ha config check` and `ha status` report it
    if check is None:
        return {}
    if check.has_http_keys:
        return {IN_OPERATION_WITH_HTTP_KEYS: " ".join(chain.from_iterable(check.values().items()))}
    return {IN_OPERATION: f"{check.kind} {check.target} {check.timeout_ms}ms {check.failures}"}


def is_in_operation(operation_meta: Mapping[str, str]) -> bool:
    return not operation_meta.keys().isdisjoint(OPERATION_ATTRIBUTES)


def of_operation(operation_meta: Mapping[str, str]) -> Check | None:
    """Return the check that `for_operation` has encoded, or None.

    Raises CheckError, because an operator can also write the meta attributes of an operation.
    """
    if IN_OPERATION_WITH_HTTP_KEYS in operation_meta:
        words = operation_meta[IN_OPERATION_WITH_HTTP_KEYS].split(" ")
        return check_from(dict(zip(words[::2], words[1::2], strict=False)))
    if IN_OPERATION not in operation_meta:
        return None
    kind, *values = operation_meta[IN_OPERATION].split(" ")
    return check_from(dict(zip((kind, "timeout", "failures"), values, strict=False)))
