# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's authkeys file. All functions raise ClientError, and write nothing with `dry_run`."""

from __future__ import annotations

from collections.abc import Collection
from itertools import chain
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ha.admin.setup.keys import HEADER, default_method, new_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cluster_layer import CHANGING_KEYS, refuse_on_corosync
from ha.heartbeat.io.config import load_authkeys
from ha.heartbeat.model.authkeys import MAX_KEYS, AuthKeys, AuthKeysError, Key, Method, render
from ha.lib import whole_file
from ha.lib.crypto import fips
from ha.lib.crypto.ciphers import APPROVED
from ha.root import Root


class AcceptedKey(Struct, frozen=True):
    """A key without its secret."""

    number: int
    method: str
    signs: bool
    encrypts: bool


def accepted(root: Root) -> list[AcceptedKey]:
    """Return the keys that this node accepts."""
    known = load(root)
    return [AcceptedKey(key.number, key.method, key.number == known.signing, key.encrypts) for key in known.keys]


def add(root: Root, method: Method | None, *, dry_run: bool = False) -> Key:
    """Add a random key that does not sign yet, and return it.

    Without `method`, a cluster with the approved cipher keeps that, because another node may be in FIPS mode.
    """
    known = load(root)
    default = APPROVED if known.signing_key().method == APPROVED else default_method()
    key = new_key(free_number({key.number for key in known.keys}, str(root.authkeys)), method or default)
    require_usable(key)
    if not dry_run:
        write(root.authkeys, replace(known, keys=(*known.keys, key)))
    return key


def require_usable(key: Key) -> None:
    """Refuse a key with which this node could not run."""
    if fips.is_enabled():
        require_approved(key, "this node")


def require_approved(key: Key, nodes: str) -> None:
    """Refuse a key that `nodes`, which are in FIPS mode, could not use."""
    if obstacle := key.fips_obstacle():
        text = f"{nodes} cannot use key {key.number}: {obstacle}"
        raise ClientError(Exit.CONFIGURATION, text, f"make a key with --method {APPROVED}")


def free_number(taken: Collection[int], source: str) -> int:
    """Return the number for a new key. A removed key's number is reused as late as possible."""
    for number in chain(range(max(taken) + 1, MAX_KEYS), range(1, max(taken))):
        if number not in taken:
            return number
    raise ClientError(Exit.EXISTS, f"{source}: all {MAX_KEYS - 1} numbers are taken: ", "remove an old key first")


def use(root: Root, number: int, *, dry_run: bool = False) -> int:
    """Sign with this key. Returns the number of the key that signed before."""
    known = load(root, number)
    changed = replace(known, signing=number)
    require_usable(changed.signing_key())
    if number != known.signing and not dry_run:
        write(root.authkeys, changed)
    return known.signing


def remove(root: Root, number: int, *, dry_run: bool = False) -> None:
    """Remove a key that does not sign."""
    known = load(root, number)
    if number == known.signing:
        remedy = "choose another one by `ha keys use` first"
        raise ClientError(Exit.USAGE, f"{root.authkeys}: key {number} signs: ", remedy)
    if not dry_run:
        write(root.authkeys, replace(known, keys=tuple(key for key in known.keys if key.number != number)))


def write(path: Path, keys: AuthKeys) -> None:
    """Write an authkeys file atomically, with mode 0600."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        whole_file.replace(path, (HEADER + render(keys)).encode("utf-8", "surrogateescape"))
    except OSError as error:
        raise ClientError(Exit.CANNOT_CREATE, f"{path}: {error.strerror}") from error


def load(root: Root, required: int | None = None) -> AuthKeys:
    """Return the keys with their secrets. There must be one with the number `required`."""
    refuse_on_corosync(root, CHANGING_KEYS)
    with ClientError.wrapping(AuthKeysError, Exit.CONFIGURATION):
        known = load_authkeys(root)
    if required is not None and known.key(required) is None:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"{root.authkeys}: there is no key {required}")
    return known
