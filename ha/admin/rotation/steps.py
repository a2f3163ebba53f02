# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives all nodes a new key without a lost packet. Functions raise ClientError.

Rule. Every node accepts the key with which any node signs. So all nodes accept the new key, then all sign with it, and
then all refuse the others. The rule holds after each request, so a rotation needs no record: after an interruption the
next one begins with another new key. A node changes its keys only from the state that the coordinator has seen, so of
two rotations at the same time at most one gets to the end.

The rule also holds for the key files, so a node that loses its power returns by itself. `corosync_steps` has the
rotation on corosync.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from ha.admin import keys
from ha.admin.kit.peers import Peers, require_reachable
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.rotation import requests
from ha.admin.rotation.corosync import key_reload_obstacle
from ha.admin.rotation.corosync_steps import CorosyncRotation
from ha.admin.rotation.requests import Keys, Numbers
from ha.admin.setup.keys import GENERATED, default_method, new_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cluster_layer import is_corosync
from ha.corosync.io import conf as corosync_conf
from ha.heartbeat.model.authkeys import Method
from ha.lib.crypto.ciphers import APPROVED
from ha.lib.saved_text import ConfigError
from ha.root import Root


class Rotation:
    def __init__(
        self, shell: Shell, nodes: Sequence[str], method: Method | None, without: Collection[str] = ()
    ) -> None:
        """Check the nodes and choose the key. Without `method`, the present one stays unless it is Heartbeat 3's."""
        require_reachable(shell, nodes)
        self._peers, self._without = Peers(shell, "rotation"), frozenset(without)
        found = self._peers.ask_all(dict.fromkeys(nodes, requests.GetKeys(self._without)), Keys)
        self._numbers: Mapping[str, Numbers] = {name: each.numbers for name, each in found.items()}
        number = keys.free_number({number for each in self._numbers.values() for number in each.accepted}, "authkeys")
        present = found[shell.own].method
        in_fips_mode = [name for name, each in found.items() if each.is_in_fips_mode]
        default = APPROVED if in_fips_mode else default_method()
        self.key = new_key(number, method or (present if present in GENERATED else default))
        if in_fips_mode:
            keys.require_approved(self.key, ", ".join(in_fips_mode))

    def run(self, report: Report) -> None:
        new = self.key.number
        self._change(lambda old: Numbers(old.signing, old.accepted | {new}))
        report(f"all nodes accept key {new}")
        self._change(lambda old: Numbers(new, old.accepted))
        report(f"all nodes sign with key {new}")
        self._change(lambda _: Numbers(new, frozenset({new})))

    def _change(self, step: Callable[[Numbers], Numbers]) -> None:
        changes = {
            name: requests.ChangeKeys(old, step(old), self.key, self._without) for name, old in self._numbers.items()
        }
        self._peers.ask_all(changes, object)
        self._numbers = {name: each.after for name, each in changes.items()}


def rotate(shell: Shell, nodes: Sequence[str], report: Report, *, without: Collection[str] = ()) -> None:
    """Make `nodes`, which include `shell.own`, use only a new key. The caller holds the cluster-wide lock.

    `without` has all other nodes of the cluster. They must be down, are not contacted, and cannot join afterwards.
    """
    if Peers(shell, "rotation").ask(shell.own, requests.UsesCorosync(), bool):
        CorosyncRotation(shell, nodes).run(report)
    else:
        Rotation(shell, nodes, None, without).run(report)


def why_no_rotation(root: Root) -> str:
    """Return a clause that explains why `rotate` cannot lock a machine out of this node's cluster, or ""."""
    if is_corosync(root):
        with ClientError.wrapping(ConfigError, Exit.CONFIGURATION):
            obstacle = key_reload_obstacle(corosync_conf.read(root))
        return obstacle[0] if obstacle else ""
    return "authkeys uses the method crc, which has no key" if keys.load(root).signing_key().method == "crc" else ""
