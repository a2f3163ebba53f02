# SPDX-License-Identifier: GPL-2.0-or-later
"""New keys for the cluster layer."""

from __future__ import annotations

import secrets

from ha.heartbeat.model.authkeys import SECRET_BYTES, AuthKeys, Key, Method
from ha.lib import proc
from ha.lib.crypto import ciphers, fips

GENERATED: tuple[Method, ...] = (ciphers.UNAPPROVED, ciphers.APPROVED, "hmac-sha256")
HEADER = "# Keys of the cluster: the same on every node, readable by root alone. Written by `ha keys`.\n"


def default_method() -> Method:
    return ciphers.APPROVED if fips.is_enabled() or proc.has_booted_in_fips_mode() else ciphers.UNAPPROVED


def new_keys(method: Method | None = None) -> AuthKeys:
    """Return the keys for a new cluster: one random key."""
    return AuthKeys(1, (new_key(1, method or default_method()),))


def new_key(number: int, method: Method) -> Key:
    secret = secrets.token_bytes(SECRET_BYTES)
    return Key(number, method, secret if method != "hmac-sha256" else secret.hex().encode())
