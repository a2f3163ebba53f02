# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests the cluster's UDP port between the nodes, in both directions and on each link.

The test only explains, and never refuses. A cluster can form although it fails: on its other link, or because each
node's packets open its own stateful firewall for the other's. And a test that cannot be made must not stop a command.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator, Mapping, Sequence
from itertools import permutations
from typing import TypeAlias

from ha.admin.kit.peers import Peers, on_each
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell
from ha.admin.nodes.port_findings import Fault, Path, described, faults_in, not_joined, verdict_of
from ha.admin.nodes.requests import AskFirewalls, Direction, Machine, Opening, Passage, Route, SendProbes, Survey
from ha.admin.setup.plan import Address, Node
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cluster_layer import current_view
from ha.corosync.model.links import port_of
from ha.ipc.client import NotConnected
from ha.lib.errors import Error
from ha.rmd.io.mode import ClusterLayer

WAIT_S = 5
"""How long a machine waits for a probe. The kernel needs 3 s to report a neighbour that does not answer."""
SIMULTANEOUS_S = 2 * WAIT_S - 1
"""If all machines answer within this time, any two that have waited in vain did so together for a second."""

Link: TypeAlias = Mapping[str, Address | None]
"""Each node's address with its port, or None if that cannot be tested."""


def links_of(members: Sequence[Node], layer: ClusterLayer, udpport: int) -> list[dict[str, Address]]:
    """Return the links of a new cluster. `udpport` is that of its ha.cf."""
    numbers = range(len(members[0].addresses))
    ports = [port_of({}, number) if layer == "corosync" else udpport for number in numbers]
    return [{each.name: each.addresses[number].with_port(ports[number]) for each in members} for number in numbers]


def openings_on(shell: Shell, node: str, own: Address, direction: Direction) -> list[Opening] | None:
    """Return the commands that open the node's firewalls, or None if it cannot be asked, as with release 0.4.0."""
    try:
        return Peers(shell, "nodes", REACH_TIMEOUT_S).ask(node, AskFirewalls(own, direction), list[Opening])
    except ClientError:
        return None


class PortTest:
    def __init__(self, shell: Shell, links: Sequence[Link], announce: Report, only: str = "") -> None:
        """With `only`, test just the paths from and to that node."""
        self._shell, self._peers, self._announce = shell, Peers(shell, "nodes", REACH_TIMEOUT_S), announce
        self._links, self._only = links, only
        self._nodes = list(dict.fromkeys(node for link in links for node in link)) or [only]

    def warnings(self) -> list[str]:
        """Make the test, and return a message for each fault."""
        return [str(each) for each in self._test(self._survey())]

    @contextlib.contextmanager
    def explaining(self) -> Iterator[None]:
        """If a wait fails while a running node is not a member, say so, and repeat the test for the cause."""
        try:
            yield
        except ClientError as error:
            if error.code not in (Exit.TIMEOUT, Exit.QUORUM):
                raise
            machines, joined = self._survey(), self._members()
            running = [node for node, each in machines.items() if each.is_running]
            apart = [node for node in running if node not in joined and self._only in ("", node)]
            if not apart:
                raise
            raise not_joined(error, running, apart, self._test(machines)) from error

    def _members(self) -> list[str]:
        try:
            view = current_view(self._shell.root)
        except (ClientError, NotConnected):  # this node's workers are still starting
            return []
        return [] if view is None else list(view.names())

    def _survey(self) -> dict[str, Machine]:
        """Return the state of the machines that answer."""
        return on_each(lambda node: self._peers.ask(node, Survey(node), Machine), self._nodes)[0]

    def _test(self, machines: Mapping[str, Machine]) -> list[Error]:
        if not self._links:
            self._announce("the cluster's port is not tested, because only ucast lines and knet over UDP can be")
        if not (paths := self._paths(machines)):
            return []
        ports = ", ".join(map(str, sorted({each.target.port for each in paths})))
        senders = dict.fromkeys(each.sender for each in paths)
        self._announce(f"testing UDP port {ports} between {', '.join(senders)}")
        began = time.monotonic()
        answers, failures = on_each(lambda node: self._probe(node, paths), senders)
        is_prompt = time.monotonic() - began < SIMULTANEOUS_S
        passages = {path: passage for each in answers.values() for path, passage in each.items()}
        verdicts = {path: verdict_of(path, passages, were_simultaneous=is_prompt) for path in paths}
        if "untested" in verdicts.values():
            reasons = [f"on {path.sender}: {each.obstacle}" for path, each in passages.items() if each.obstacle]
            reason = next(iter((*map(str, failures.values()), *reasons)), "the machines did not test at the same time")
            self._announce(f"the port is not tested between all nodes: {reason}")
        return [described(fault, self._openings(fault)) for fault in faults_in(verdicts)]

    def _paths(self, machines: Mapping[str, Machine]) -> list[Path]:
        """Return the paths that can be tested, and announce the nodes that are left out."""
        paths: list[Path] = []
        reasons: dict[str, str] = {}
        for link in self._links if len(self._nodes) > 1 else ():
            ends = []
            for node, address in link.items():
                if node not in machines:
                    reasons[node] = "it does not answer"
                elif not machines[node].sends_probes:  # and its node would report them as bad packets
                    reasons[node] = "it has an earlier release"
                elif address is None:
                    reasons[node] = "the cluster's settings do not list its own address"
                else:
                    ends.append((node, address))
            paths += (Path(*sender, *receiver) for sender, receiver in permutations(ends, 2))
        for node, reason in reasons.items():
            self._announce(f"the port of {node} is not tested, because {reason}")
        between_machines = (each for each in paths if each.source.host != each.target.host)
        return [each for each in between_machines if self._only in ("", each.sender, each.receiver)]

    def _probe(self, node: str, paths: Sequence[Path]) -> dict[Path, Passage]:
        own = [each for each in paths if each.sender == node]
        request = SendProbes(tuple(Route(each.source, each.target) for each in own), WAIT_S)
        return dict(zip(own, self._peers.ask(node, request, list[Passage]), strict=False))

    def _openings(self, fault: Fault) -> list[Opening] | None:
        if fault.verdict == "unreachable":
            return []
        return openings_on(self._shell, fault.node, fault.address, fault.verdict)
