# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's corosync and its key file. Source: corosync 3.1.7, exec/cfg.c.

A reload is a message to all members, each of which then reads its own files. A member that finds a changed key accepts
it besides the former one, and sends two messages: on delivery of the first it sends with the new key, and on delivery
of the second it drops the former. corosync does not reveal which key it has loaded, but it counts these messages.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

from msgspec import Struct

from ha.admin.kit.programs import reload_corosync, run
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.io import conf as corosync_conf
from ha.corosync.model.keys import DEFAULT_SYNC_TIMEOUT_MS
from ha.lib import whole_file
from ha.root import Root

MESSAGES_PER_CHANGE = 2
STATUS_TIMEOUT_S = 10
_COUNTERS = "runtime.services.cfg.4."
_OWN_ID = "runtime.votequorum.this_node_id"
_TIMEOUTS = ("runtime.config.totem.token", "runtime.config.totem.consensus")


class Status(Struct, frozen=True):
    pid: str
    node_id: int
    members: frozenset[int]
    sent: int
    """The messages about key changes that this process has sent."""
    received: int
    """Those that it has received, with its own."""
    stall_s: float
    """How long the loss of a node can hold up all messages. That includes the wait for a quorum device."""


class Corosync:
    """The methods raise ClientError, ConfigError and OSError."""

    def __init__(self, root: Root) -> None:
        self._root = root

    def status(self) -> Status:
        try:
            listing = run("corosync-cmapctl", "runtime.", "quorum.device.", timeout_s=STATUS_TIMEOUT_S)
        except ClientError as error:
            raise ClientError(Exit.UNSAFE, f"corosync does not answer ({error}): ", "start the node") from error
        values = dict(re.findall(r"^(\S+) \(\w+\) = (.*)$", listing, re.MULTILINE))
        members = re.findall(r"^runtime\.members\.(\d+)\.status \(str\) = joined$", listing, re.MULTILINE)
        if _OWN_ID not in values:
            raise ClientError(Exit.CONFIGURATION, "corosync runs without votequorum: ", "run `ha config check`")
        device_ms = values.get("quorum.device.sync_timeout", DEFAULT_SYNC_TIMEOUT_MS)
        stall_ms = sum(int(values[name]) for name in _TIMEOUTS) + int(device_ms) * ("quorum.device.model" in values)
        return Status(
            self._root.path("/run/corosync.pid").read_text(), int(values[_OWN_ID]), frozenset(map(int, members)),
            int(values.get(f"{_COUNTERS}tx", 0)), int(values.get(f"{_COUNTERS}rx", 0)), stall_ms / 1000,
        )  # fmt: skip

    def reload(self) -> None:
        reload_corosync()

    def stored_key(self) -> bytes:
        return self._key_file().read_bytes()

    def store_key(self, key: bytes) -> None:
        whole_file.replace(self._key_file(), key, mode=0o400)

    def start_guard(self) -> None:
        """Start the process of `guard`, which outlives the request and its ssh session."""
        subprocess.Popen(
            [sys.executable, "-m", "ha.admin.rotation.guard", self._root.prefix], cwd="/", start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip

    def _key_file(self) -> Path:
        named = corosync_conf.keys(self._root).get("totem.keyfile")
        return Path("/", named) if named else self._root.corosync_authkey


def key_reload_obstacle(conf: corosync_conf.Conf) -> tuple[str, str] | None:
    """Return why a running corosync with this configuration cannot load a new key file, and the remedy."""
    values = conf.values
    if values.get("totem.crypto_hash", "sha256" if values.get("totem.secauth") == "on" else "none") == "none":
        return "corosync uses no key", "set crypto_cipher and crypto_hash in corosync.conf"
    if "totem.key" in values and "totem.keyfile" not in values:
        remedy = "change it there on every node, then run: corosync-cfgtool -R"
        return "corosync's key is written in corosync.conf", remedy
    if conf.host.release() < (3, 1):
        return "corosync before 3.1 reads its key only at its start", "stop the cluster, and use corosync-keygen"
    return None


def require_key_reload(conf: corosync_conf.Conf) -> None:
    """Raise ClientError unless a running corosync with this configuration can load a new key file."""
    if obstacle := key_reload_obstacle(conf):
        raise ClientError(Exit.UNIMPLEMENTED, f"the key cannot be rotated, because {obstacle[0]}: ", obstacle[1])
