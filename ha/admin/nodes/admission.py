# SPDX-License-Identifier: GPL-2.0-or-later
"""Installs and starts a new machine, and keeps it in standby until it has passed its tests.

The node applies the standby by itself before it reports its resources, as with PCMK_node_start_state. So it needs no
entry in the CIB beforehand, for which the cluster would fence it.
"""

from __future__ import annotations

from ha.admin.kit.peers import Peers, refuse
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell
from ha.admin.node_copy.model import NodeCopy
from ha.admin.nodes import requests
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.requests import Addresses, Machine, peers_of
from ha.admin.nodes.situation import Situation
from ha.client.check.fence_traps import outlets_shared_with
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.proposals import Result

POLL_S = 1
WAIVER = "--no-fence-test"


class Admission:
    def __init__(
        self,
        shell: Shell,
        cluster: LiveCluster,
        situation: Situation,
        timeout_s: float,
        announce: Report,
        *,
        tests_fencing: bool,
    ) -> None:
        """`announce` gets each long step before it begins."""
        self._announce = announce
        self._shell, self._cluster, self._situation, self._timeout_s = shell, cluster, situation, timeout_s
        self._peers, self._node = peers_of(shell, timeout_s), situation.node
        self.fences = tests_fencing and situation.facts.has_fencing
        self._has_probed = False

    def check(self, copy: NodeCopy) -> None:
        """Raise ClientError if the machine lacks something that the copy needs."""
        found = self._peers.ask(self._node, requests.Inspect(self._situation.settings.layer, copy), list[str])
        refuse(Exit.UNSATISFIED, [f"on {self._node}: {text}" for text in found], "Then run the command again")

    def shared_outlets(self) -> list[str]:
        """Return a text for each fence device whose map gives this node's outlet to another node too."""
        return [each.text for each in outlets_shared_with(self._node, self._cluster.cib().encode())]

    def halt(self) -> None:
        self._peers.ask(self._node, requests.Halt(self._timeout_s), object)

    def install(self, copy: NodeCopy, addresses: Addresses, report: Report) -> None:
        """Give the machine its files. Raises ClientError if a service runs there, which the cluster would stop."""
        request = requests.Install(self._situation.identity, self._situation.settings.layer, copy, addresses)
        for text in (*self._peers.ask(self._node, request, list[str]), "the settings and keys are installed"):
            report(f"{self._node}: {text}")
        if active := self._active_services():
            lines = (*active, "The cluster would restart such a service. ")
            raise ClientError(Exit.UNSAFE, "\n".join(lines), "Stop it there, and keep it from starting at boot")
        self._has_probed = True

    def _active_services(self) -> list[str]:
        self._announce(f"probing the resources on {self._node}")
        found = self._peers.ask(self._node, requests.Probe(self._cluster.cib()), list[str])
        return [f"on {self._node}: {text}" for text in found]

    def start(self, like: NodeCopy | None) -> None:
        self._announce(f"starting {self._node}")
        self._peers.ask(self._node, requests.Start(self._timeout_s, like), object)
        self._announce(f"waiting up to {self._timeout_s:g} s until {self._node} is online")
        self._cluster.await_online([self._node])

    def test(self, report: Report) -> None:
        """Test the online node. Raises ClientError, which says what is missing, unless it is ready."""
        node = self._node
        boot_id = self._peers.ask(node, requests.Hold(), str)
        require_moved(self._cluster.evacuate(node))
        report(f"{node} is online, in standby")
        # A repair since the last run may have started a service, as the installation of a package does.
        active = [] if self._has_probed else self._active_services()
        missing = [f"{text}; stop it there, and keep it from starting at boot" for text in active]
        self._announce(f"checking whether {node} is ready")
        missing += self._cluster.findings(node)
        if not missing:
            report(f"{node} passes the drill")
            missing = self._test_fencing(boot_id, report) if self.fences else []
        if missing:
            missing = [*missing, *self._cluster.mark_unready(node)]
            if self._survey() is not None:
                self._peers.ask(node, requests.Release(is_ready=False), object)
            raise ClientError(Exit.UNSATISFIED, "\n".join((f"{node} is not ready, and stays in standby:", *missing)))
        self._peers.ask(node, requests.Release(is_ready=True), object)

    def _test_fencing(self, boot_id: str, report: Report) -> list[str]:
        node, facts = self._node, self._cluster.facts()
        staying = sum(facts.votes[name] for name in facts.online - {node})
        if facts.votes.keys() - facts.online and 2 * staying <= sum(facts.votes.values()):
            return [f"fencing {node} would cost the quorum; start the offline nodes, or add {WAIVER}"]
        report(f"fencing {node}")
        try:
            self._cluster.fence(node)
        except ClientError as error:
            return [f"{error}; check that the fence device points at this machine: ha fencing status"]
        machine: Machine | None = None

        def is_away() -> bool:
            nonlocal machine
            return (machine := self._survey()) is None

        self._announce(f"waiting up to {self._timeout_s:g} s until {node} has booted")
        wait_while(is_away, self._timeout_s, POLL_S)
        if machine is None:
            return [f"{node} has not come back within {self._timeout_s:g} s of its fencing; switch it on"]
        if machine.boot_id == boot_id:
            return [
                "the fence device reports success, but this machine has not rebooted; make the device point at it. "
                f"If it fences through storage or the network, test it by hand, and add {WAIVER}"
            ]
        report(f"the fencing has rebooted {node}")
        self.start(None)
        return []

    def _survey(self) -> Machine | None:
        """Return the machine's state, or None while it cannot be reached."""
        try:
            return Peers(self._shell, "nodes", REACH_TIMEOUT_S).ask(self._node, requests.Survey(self._node), Machine)
        except ClientError as error:
            if error.code != Exit.UNAVAILABLE:
                raise
            return None


def require_moved(result: Result) -> None:
    """Raise ClientError if resources have failed to stop or to start."""
    if result.failures:
        raise ClientError(Exit.ERROR, "\n".join(result.failures)).quoting(result.remedies)
