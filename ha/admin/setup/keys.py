# SPDX-License-Identifier: GPL-2.0-or-later
"""New keys for the cluster layer."""

from __future__ import annotations

import secrets

from ha.heartbeat.model.authkeys import SECRET_BYTES, AuthKeys, Key, Method

GENERATED: tuple[Method, ...] = ("chacha20-poly1305", "aes-256-gcm", "hmac-sha256")
HEADER = "# Keys of the cluster: the same on every node, readable by root alone. Written by `ha keys`.\n"


def new_keys(method: Method = GENERATED[0]) -> AuthKeys:
    """Return the keys for a new cluster: one random key."""
    return AuthKeys(1, (new_key(1, method),))


def new_key(number: int, method: Method) -> Key:
    secret = secrets.token_bytes(SECRET_BYTES)
    return Key(number, method, secret if method != "hmac-sha256" else secret.hex().encode())
