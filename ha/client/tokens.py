# SPDX-License-Identifier: GPL-2.0-or-later
"""Bearer tokens for the HTTP API. The cluster stores only their hashes. All functions raise ClientError."""

from __future__ import annotations

import contextlib
import enum
import hashlib
import hmac
import math
import os
import re
import secrets
import time
from collections.abc import Iterable

import msgspec
from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse
from ha.cib.language.web_tokens import ID_PREFIX, XPATH, token_entries
from ha.cib.msg import Operation, Write, Written
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.audit import AuditLog
from ha.client.source.cib import DEFAULT_TIMEOUT_MS, connect
from ha.client.source.durations import MAX_SECONDS
from ha.client.source.workers import connected
from ha.lib.log_events import LogEvent, TokenCreated, TokenRevoked
from ha.root import Root

MAX_TOKENS = 256
MAX_NAME_LENGTH = 64
SECRET_PREFIX = "ha_"
_RANDOM_BYTES = 32
_NAME = re.compile(rf"[A-Za-z0-9][A-Za-z0-9._@-]{{0,{MAX_NAME_LENGTH - 1}}}")
_PROGRAM = "ha"


class Role(enum.StrEnum):
    """What the holder of a token may do through the HTTP API. Each role includes the ones before it."""

    VIEWER = "viewer"
    OPERATOR = "operator"
    ADMIN = "admin"

    def includes(self, other: Role) -> bool:
        order = list(Role)
        return order.index(self) >= order.index(other)


class Token(Struct, frozen=True):
    """A token without its secret. Times are Unix time in seconds."""

    name: str
    role: Role
    created: int
    expires: int | None = None

    def is_expired(self, now: float) -> bool:
        return self.expires is not None and now >= self.expires


def create_token(root: Root, name: str, role: Role | str, *, expires_in_s: float | None = None) -> str:
    """Create a token that works on every node, and return its secret, which cannot be shown again. Needs root."""
    _require_root(root, "create")
    token = _new_token(name, role, expires_in_s)
    known = list_tokens(root)
    if any(each.name == name for each in known):
        raise ClientError(
            Exit.EXISTS, f"token {name} exists already", f"to replace it, run: ha web token revoke {name}"
        )
    if len(known) >= MAX_TOKENS:
        raise ClientError(Exit.CANNOT_CREATE, f"the cluster has {MAX_TOKENS} tokens, which is the limit", "revoke one")
    secret = SECRET_PREFIX + secrets.token_hex(_RANDOM_BYTES)
    tickets = etree.Element("tickets")
    entry = etree.SubElement(tickets, "ticket_state", id=ID_PREFIX + name, sha256=hash_of(secret))
    entry.attrib.update({"role": str(token.role), "created": str(token.created)})
    if token.expires is not None:
        entry.set("expires", str(token.expires))
    _write(root, "modify", "/cib/status", "<status><tickets/></status>")
    _write(root, "modify", XPATH, etree.tostring(tickets, encoding="unicode"))
    _log(root, f"token {name} with role {token.role} was created", TokenCreated(name, str(token.role), token.expires))
    return secret


def list_tokens(root: Root) -> list[Token]:
    """Return the tokens by name, including the expired ones."""
    with contextlib.closing(connect(root, _PROGRAM)) as cib:
        return sorted(stored_tokens(cib.read()).values(), key=lambda token: token.name)


def revoke_token(root: Root, name: str) -> None:
    """Delete a token on every node, which also ends its sessions and streams. Needs root."""
    _require_root(root, "revoke")
    _check_name(name)
    if all(each.name != name for each in list_tokens(root)):
        raise ClientError(Exit.NO_SUCH_OBJECT, f"there is no token {name}", "to see the names, run: ha web token list")
    _write(root, "delete-all", f"{XPATH}/ticket_state[@id='{ID_PREFIX}{name}']")
    _log(root, f"token {name} was revoked", TokenRevoked(name))


def stored_tokens(cib: bytes) -> dict[str, Token]:
    """Return the tokens of a cluster's own CIB by hash. An entry that this release cannot read grants nothing."""
    found = {}
    for entry in token_entries(parse(cib, is_own=True)):
        fields = {**dict(entry.items()), "name": entry.get("id", "").removeprefix(ID_PREFIX)}
        with contextlib.suppress(msgspec.ValidationError):
            found[entry.get("sha256", "")] = msgspec.convert(fields, Token, strict=False)
    return found


def hash_of(secret: str) -> str:
    """Return the stored form of a secret. With 256 random bits it needs neither a salt nor a slow hash."""
    return hashlib.sha256(secret.encode("utf-8", "replace")).hexdigest()


def matching_hash(secret: str, hashes: Iterable[str]) -> str | None:
    """Return the hash that belongs to `secret`, or None. Each one is compared in constant time."""
    wanted = hash_of(secret).encode()
    matches = [each for each in hashes if hmac.compare_digest(each.encode(), wanted)]
    return matches[0] if matches else None


def _new_token(name: str, role: Role | str, expires_in_s: float | None) -> Token:
    _check_name(name)
    if role not in list(Role):
        raise ClientError(Exit.USAGE, f"invalid role {role!r}: expected viewer, operator or admin")
    if expires_in_s is not None and not 1 <= expires_in_s <= MAX_SECONDS:
        raise ClientError(Exit.USAGE, f"invalid lifetime of {expires_in_s:g} s: expected one second to ten years")
    now = time.time()
    return Token(name, Role(role), int(now), None if expires_in_s is None else math.ceil(now + expires_in_s))


def _check_name(name: str) -> None:
    if name.startswith(SECRET_PREFIX) and len(name) > MAX_NAME_LENGTH:
        raise ClientError(Exit.USAGE, "expected the name of a token, not its secret", "run: ha web token list")
    if not _NAME.fullmatch(name):
        raise ClientError(
            Exit.USAGE,
            f"invalid token name {name[:80]!r}: expected 1 to {MAX_NAME_LENGTH} ASCII letters, digits and . _ @ -, "
            "beginning with a letter or digit",
        )


def _require_root(root: Root, verb: str) -> None:
    """Raise ClientError unless the caller is root or owns the node's root directory. The cib checks this again."""
    if os.geteuid() == 0:
        return
    with contextlib.suppress(OSError):  # whoever cannot see the directory does not own it
        if root.prefix and root.path("/").stat().st_uid == os.geteuid():
            return
    raise ClientError(Exit.NO_PRIVILEGE, f"only root, or the owner of a playground, may {verb} tokens")


def _write(root: Root, operation: Operation, xpath: str, xml: str = "") -> None:
    with connected(root, "cib", _PROGRAM) as cib:
        write = Write(request_id=cib.new_request_id(), operation=operation, xpath=xpath, xml=xml, durable=True)
        answer = cib.ask_with_retry(write, DEFAULT_TIMEOUT_MS)
    if not isinstance(answer, Written):
        raise ClientError(Exit.PROTOCOL, f"unexpected reply {type(answer).__name__} from the cib")
    if answer.outcome == "unknown":
        raise ClientError(answer.rc, answer.reason, "to see whether the tokens changed, run: ha web token list")
    if answer.outcome == "refused":
        raise ClientError(answer.rc, f"the tokens are unchanged: {answer.reason}")


def _log(root: Root, text: str, event: LogEvent) -> None:
    with contextlib.closing(AuditLog(root, _PROGRAM)) as log:
        log.write(text, event)
