# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the other machines nodes of a new cluster, and starts all. No machine is written before all are checked.

Every node gets the first CIB, because any majority may be the first to form the cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from lxml import etree

from ha.admin.backup import stored_state
from ha.admin.kit.peers import on_all, refuse
from ha.admin.kit.progress import Report, silent
from ha.admin.kit.shell import Shell
from ha.admin.node_copy.lending import for_another_node
from ha.admin.node_copy.model import NodeCopy
from ha.admin.node_copy.reading import read_copy
from ha.admin.nodes import requests
from ha.admin.nodes.requests import Identity, peers_of
from ha.admin.nodes.situation import find_machine, name_warnings, occupied
from ha.admin.services import Unit
from ha.admin.setup import plan
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.rmd.io.mode import ClusterLayer


class Creation:
    def __init__(
        self, shell: Shell, name: str, members: Sequence[plan.Node], layer: ClusterLayer, timeout_s: float, *,
        has_begun: bool,
    ) -> None:  # fmt: skip
        """Check the machines. This changes nothing. `has_begun` means that this machine has its files already."""
        self._shell, self._name, self._layer, self._timeout_s = shell, name, layer, timeout_s
        self._peers, self._nodes = peers_of(shell, timeout_s), [each.name for each in members]
        self._addresses = {each.name: each.addresses for each in members if each.name != shell.own}
        units: tuple[Unit, ...] = ("heartbeat", "corosync") if layer == "corosync" else ("heartbeat",)
        self._units = NodeCopy((), enabled_units=units)
        found = on_all(lambda x: find_machine(shell, x, [(each,) for each in self._addresses[x]])[0], self._addresses)
        self.warnings = [text for node, each in found.items() for text in name_warnings(node, each, self._nodes)]
        self.other_kinds = [each.kind for each in found.values()]
        self._unwritten = []
        for node, machine in found.items():
            owner = machine.newcomer or (machine.settings and machine.settings.identity)
            if not has_begun or owner != Identity(name, node):
                if machine.files or machine.is_running:
                    raise occupied(node, machine)
            elif machine.is_running or machine.newcomer is None:
                continue
            self._unwritten.append(node)
        inspected = [*self._unwritten, *([] if has_begun else [shell.own])]
        answers = self._peers.ask_all(dict.fromkeys(inspected, requests.Inspect(layer, self._units)), list[str])
        reasons = [f"on {node}: {text}" for node, texts in answers.items() for text in texts]
        refuse(Exit.UNSATISFIED, reasons, "Then run the command again")

    def run(self, await_quorum: Callable[[Sequence[str]], None], report: Report, announce: Report = silent) -> None:
        """Finish the cluster whose first node this machine has become. `announce` gets each long step before it."""
        root, peers = self._shell.root, self._peers
        with ClientError.wrapping(OSError, Exit.IO_ERROR):
            copy = for_another_node(read_copy(root))
            cib = etree.tostring(stored_state.current_cib(root), encoding="unicode")
        installs = {
            node: requests.Install(Identity(self._name, node), self._layer, copy, self._addresses[node], cib)
            for node in self._unwritten
        }
        for node, notes in peers.ask_all(installs, list[str]).items():
            for text in (*notes, "the settings and keys are installed"):
                report(f"{node}: {text}")
        announce(f"starting {', '.join(self._nodes)}")
        peers.send(requests.Start(self._timeout_s, self._units), self._nodes)
        announce(f"waiting up to {self._timeout_s:g} s until all nodes are online")
        await_quorum(self._nodes)
        peers.send(requests.Release(is_ready=True), self._addresses)
