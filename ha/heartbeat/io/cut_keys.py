# SPDX-License-Identifier: GPL-2.0-or-later
"""Keys that stay cut at `#`, as release 0.1.0 read them.

Problem. 0.1.0 read `1 sha1 Se#cret` as the key `Se`. A node that used the whole key after its upgrade could no longer
talk to the nodes that are still to be upgraded.

Rule. At its first start with a later release, the heartbeat worker records which keys stay cut: those of its authkeys
if the node has state from 0.1.0, none otherwise. The record holds digests, so any changed or added key is read whole.
"""

from __future__ import annotations

import hashlib
import os

from msgspec.structs import replace

from ha.heartbeat.model.authkeys import AuthKeys, Key, KeyFileContent
from ha.lib import whole_file
from ha.root import Root

RECORD = "cut_keys"


def apply(root: Root, content: KeyFileContent) -> KeyFileContent:
    """Return the keys as this node uses them, with a warning for each that stays cut. Raises OSError."""
    kept = {key.number: key for key in _kept(root, content)}
    warnings = (
        f"{root.authkeys}: key {number} is used only up to its `#`, as release 0.1.0 read it, and a new node would use "
        "all of it. Rotate the keys when all nodes are upgraded: ha keys --help"
        for number in kept
    )
    return replace(content, keys=_with(content.keys, kept), warnings=(*content.warnings, *warnings))


def keys_in_use(content: KeyFileContent, digests: bytes) -> AuthKeys:
    """Return the keys as a node uses them whose record has this content."""
    return _with(content.keys, {key.number: key for key in _listed(content, digests)})


def record(root: Root, content: KeyFileContent) -> None:
    """Write the record unless there is one. Call this before the worker writes any other state. Raises OSError."""
    folder = root.state("heartbeat")
    if whole_file.exists(folder / RECORD):
        return
    digests = "".join(f"{_digest(content, key)}\n" for key in _kept(root, content))
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    whole_file.replace(folder / RECORD, digests.encode())


def forget(root: Root) -> None:
    """Make a node with old state read all keys whole, because it joins another cluster. Raises OSError."""
    if _has_state(root):
        whole_file.replace(root.state("heartbeat") / RECORD, b"")


def _kept(root: Root, content: KeyFileContent) -> tuple[Key, ...]:
    if not content.cut:
        return ()
    try:
        return _listed(content, (root.state("heartbeat") / RECORD).read_bytes())
    except FileNotFoundError:
        return content.cut if _has_state(root) else ()


def _listed(content: KeyFileContent, digests: bytes) -> tuple[Key, ...]:
    return tuple(key for key in content.cut if _digest(content, key).encode() in digests.split())


def _with(keys: AuthKeys, cut: dict[int, Key]) -> AuthKeys:
    return AuthKeys(keys.signing, tuple(cut.get(key.number, key) for key in keys.keys))


def _has_state(root: Root) -> bool:
    """Return True if this product has run on the node. Heartbeat 3.0.6's files are one folder up, and do not count."""
    try:
        return any(not name.endswith(whole_file.SUFFIX) for name in os.listdir(root.state("heartbeat")))
    except FileNotFoundError:
        return False


def _digest(content: KeyFileContent, cut: Key) -> str:
    whole = content.keys.key(cut.number)
    assert whole is not None, cut.number
    return hashlib.sha256(f"{whole.number} {whole.method} ".encode() + whole.secret).hexdigest()
