# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of a key rotation on one node."""

from __future__ import annotations

import hashlib
from pathlib import Path

from ha import whole_file
from ha.admin import keys
from ha.admin.kit.programs import run
from ha.admin.kit.progress import wait_while
from ha.admin.kit.server import Server
from ha.admin.rotation import requests
from ha.admin.rotation.requests import ChangeKeys, Keys, Numbers, Request
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import ask
from ha.corosync.io import conf as corosync_conf
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.msg import GetNodes, Nodes
from ha.saved_text import ConfigError

LOAD_TIMEOUT_S = 30
POLL_S = 0.1
_CHANGED = "another command has changed the keys meanwhile"


class Node(Server):
    REQUESTS = Request

    def all_nodes(self) -> list[str]:
        """Return the cluster's nodes. Raises ClientError while one is away."""
        lines = [line for line in self.ask_heartbeat().nodes if line.kind == "normal"]
        if away := [line.node for line in lines if line.state not in ("up", "active")]:
            text = f"nodes are away, and could not return with the old key: {', '.join(away)}"
            raise ClientError(Exit.UNSAFE, f"{text}. ", "Start them, or remove them with `ha node delete`")
        return [line.node for line in lines]

    def ask_heartbeat(self) -> Nodes:
        return ask(self._root, "heartbeat", Nodes, lambda _: GetNodes())

    @ClientError.wrapping(ConfigError, Exit.CONFIGURATION)
    def serve(self, request: Request) -> object:
        self.all_nodes()
        match request:
            case requests.GetKeys():
                known = keys.load(self._root)
                self._await_use(_numbers(known))
                return Keys(_numbers(known), next(key.method for key in known.keys if key.number == known.signing))
            case ChangeKeys():
                self._change(request)
            case requests.CheckCorosync():
                return self._check_corosync()
            case requests.StoreCorosyncKey(key):
                whole_file.replace(self._corosync_key(), key, mode=0o400)
            case requests.VerifyCorosyncKey(key):
                if self._corosync_key().read_bytes() != key:
                    raise ClientError(Exit.TRY_AGAIN, _CHANGED)
            case requests.ReloadCorosync():
                run("corosync-cfgtool", "-R")
        return None

    def _change(self, change: ChangeKeys) -> None:
        known = keys.load(self._root)
        if _numbers(known) != change.before or known.key(change.new.number) not in (None, change.new):
            raise ClientError(Exit.TRY_AGAIN, _CHANGED)
        kept = (key for key in known.keys if key.number in change.after.accepted and key != change.new)
        keys.write(self._root.authkeys, AuthKeys(change.after.signing, (*kept, change.new)))
        self._await_use(change.after)

    def _await_use(self, wanted: Numbers) -> None:
        if wait_while(lambda: self._in_use() != wanted, LOAD_TIMEOUT_S, POLL_S):
            raise ClientError(Exit.TIMEOUT, f"the node has not loaded {self._root.authkeys}", "see: ha log show")

    def _in_use(self) -> Numbers:
        answer = self.ask_heartbeat()
        if answer.signing_key is None:
            remedy = "run `systemctl reload heartbeat` there"
            raise ClientError(Exit.UNIMPLEMENTED, "the node still runs an earlier release: ", remedy)
        return Numbers(answer.signing_key, frozenset(answer.accepted_keys))

    def _check_corosync(self) -> str:
        conf = corosync_conf.read(self._root)
        if conf.mistakes:
            raise ClientError(Exit.CONFIGURATION, f"corosync cannot be reloaded: {conf.mistakes[0]}")
        require_key_reload(conf)
        shared = sorted(item for item in conf.values.items() if item[0].startswith(("totem.", "nodelist.", "quorum.")))
        return hashlib.sha256(repr(shared).encode()).hexdigest()

    def _corosync_key(self) -> Path:
        named = corosync_conf.keys(self._root).get("totem.keyfile")
        return Path("/", named) if named else self._root.corosync_authkey


def require_key_reload(conf: corosync_conf.Conf) -> None:
    """Raise ClientError unless a running corosync with this configuration can load a new key file."""
    values = conf.values
    digest = values.get("totem.crypto_hash", "sha256" if values.get("totem.secauth") == "on" else "none")
    if digest == "none":
        reason, remedy = "corosync uses none", "set crypto_cipher and crypto_hash in corosync.conf"
    elif "totem.key" in values and "totem.keyfile" not in values:
        reason, remedy = (
            "it is written in corosync.conf",
            "change it there on every node, then run: corosync-cfgtool -R",
        )
    elif conf.host.release() < (3, 1):
        reason, remedy = "corosync before 3.1 reads it only at its start", "stop the cluster, and use corosync-keygen"
    else:
        return
    raise ClientError(Exit.UNIMPLEMENTED, f"the key cannot be rotated, because {reason}: ", remedy)


def _numbers(known: AuthKeys) -> Numbers:
    return Numbers(known.signing, frozenset(key.number for key in known.keys))
