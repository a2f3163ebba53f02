# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives the key of a drill's digests from the cluster's own key.

Problem. From a plain digest of a short file, such as a password, its content can be guessed.

Rule. Each digest is an HMAC under the cluster's own key and a salt that is new in every drill. The key never leaves a
node, so neither the caller nor someone who reads the cluster's network can test a guess.
"""

from __future__ import annotations

import hmac
from pathlib import Path
from typing import NamedTuple

from ha.corosync.io import conf
from ha.corosync.model.conf import CorosyncConfError
from ha.corosync.model.keys import crypto_of
from ha.heartbeat.io.config import load_authkeys
from ha.heartbeat.model.authkeys import AuthKeysError
from ha.root import Root, layer_in_use

DIGEST_LENGTH = 16


class Keys(NamedTuple):
    """The salted keys, as they are on the node's disk."""

    own: bytes
    """From the key with which the node signs. In a cluster without a key, it depends only on the salt."""
    accepted: tuple[bytes, ...] = ()
    """From all keys that the node accepts. It is empty if the cluster layer uses none."""
    file: str = ""

    @property
    def id(self) -> str:
        return key_id(self.own)

    def digest(self, data: bytes) -> str:
        return hmac.new(self.own, data, "sha256").hexdigest()[:DIGEST_LENGTH]


def key_id(key: bytes) -> str:
    return Keys(key).digest(b"id")


def read_keys(root: Root, salt: str) -> Keys | None:
    """Return this node's keys, or None if they cannot be read, which its configuration check reports."""
    try:
        if layer_in_use(root) == "corosync":
            return _of_corosync(root, salt)
        keys = load_authkeys(root)
    except (OSError, AuthKeysError, CorosyncConfError):
        return None
    accepted = tuple(_salted(each.secret, salt) for each in keys.keys)
    return Keys(_salted(keys.signing_key().secret, salt), accepted, str(root.authkeys))


def _of_corosync(root: Root, salt: str) -> Keys:
    values = conf.keys(root)
    if crypto_of(values)[1] == "none":
        return Keys(_salted(b"", salt))
    if "totem.key" in values and "totem.keyfile" not in values:
        file, secret = root.corosync_conf, values["totem.key"].encode(errors="surrogateescape")
    else:
        file = Path("/", values["totem.keyfile"]) if values.get("totem.keyfile") else root.corosync_authkey
        secret = file.read_bytes() if file.exists() else b""
    key = _salted(secret, salt)
    return Keys(key, (key,), str(file))


def _salted(secret: bytes, salt: str) -> bytes:
    # HMAC pads its key with zeros, so these equal an empty key, which OpenSSL may refuse in FIPS mode.
    return hmac.digest(secret or bytes(32), b"resource drill " + salt.encode(), "sha256")
