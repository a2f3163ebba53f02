# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives all nodes a new key without a lost packet. Functions raise ClientError.

Rule. Every node accepts the key with which any node signs. So all nodes accept the new key, then all sign with it, and
then all refuse the others. The rule holds after each request, so a rotation needs no record: after an interruption the
next one begins with another new key. A node changes its keys only from the state that the coordinator has seen, so of
two rotations at the same time at most one gets to the end.

corosync takes the same three steps by itself when it reloads a changed key.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from ha.admin.keys import free_number
from ha.admin.kit.peers import Peers, require_reachable
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.rotation import requests
from ha.admin.rotation.requests import Keys, Numbers
from ha.admin.setup import corosync
from ha.admin.setup.keys import GENERATED, new_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.model.authkeys import Method


class Rotation:
    def __init__(self, shell: Shell, nodes: Sequence[str], method: Method | None) -> None:
        """Check the nodes and choose the key. Without `method`, the present one stays unless it is Heartbeat 3's."""
        require_reachable(shell, nodes)
        self._peers = Peers(shell, "rotation")
        found = self._peers.ask_all(dict.fromkeys(nodes, requests.GetKeys()), Keys)
        self._numbers: Mapping[str, Numbers] = {name: each.numbers for name, each in found.items()}
        number = free_number({number for each in self._numbers.values() for number in each.accepted}, "authkeys")
        present = found[shell.own].method
        self.key = new_key(number, method or (present if present in GENERATED else GENERATED[0]))

    def run(self, report: Report) -> None:
        new = self.key.number
        self._change(lambda old: Numbers(old.signing, old.accepted | {new}))
        report(f"all nodes accept key {new}")
        self._change(lambda old: Numbers(new, old.accepted))
        report(f"all nodes sign with key {new}")
        self._change(lambda _: Numbers(new, frozenset({new})))

    def _change(self, step: Callable[[Numbers], Numbers]) -> None:
        changes = {name: requests.ChangeKeys(old, step(old), self.key) for name, old in self._numbers.items()}
        self._peers.ask_all(changes, object)
        self._numbers = {name: each.after for name, each in changes.items()}


class CorosyncRotation:
    def __init__(self, shell: Shell, nodes: Sequence[str]) -> None:
        """Check the nodes."""
        require_reachable(shell, nodes)
        self._peers, self._nodes = Peers(shell, "rotation"), nodes
        digests = self._peers.send(requests.CheckCorosync(), nodes)
        if others := [name for name, digest in digests.items() if digest != digests[shell.own]]:
            text = f"corosync.conf differs between {shell.own} and {', '.join(others)}, so corosync cannot be reloaded"
            raise ClientError(Exit.CONFIGURATION, f"{text}: ", "copy the right file to all nodes")

    def run(self, report: Report) -> None:
        key = corosync.new_key()
        self._peers.send(requests.StoreCorosyncKey(key), self._nodes)
        self._peers.send(requests.VerifyCorosyncKey(key), self._nodes)
        report("all nodes have stored the new key")
        self._peers.ask(self._peers.own, requests.ReloadCorosync(), object)
