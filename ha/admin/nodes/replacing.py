# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts an empty machine in the place of a node that is down, or gives a node new addresses.

The remaining nodes change their keys before a new machine gets any, so the former machine cannot join again. That must
precede the test of the fencing, because a device that still points at the former machine would switch it on.
"""

from __future__ import annotations

from ha.admin.kit.peers import refuse
from ha.admin.kit.progress import Report, silent
from ha.admin.kit.shell import Shell
from ha.admin.nodes.admission import Admission, require_moved
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.lockout import lock_out
from ha.admin.nodes.requests import Addresses, peers_of
from ha.admin.nodes.situation import find_machine, find_situation, name_warnings, occupied
from ha.admin.nodes.spreading import Spreading
from ha.admin.nodes.unfinished import Unfinished
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Result

FORCE = "To accept that, add --force"


class Replacement:
    def __init__(
        self, shell: Shell, cluster: LiveCluster, node: str, given: Addresses, timeout_s: float, *,
        tests_fencing: bool, force: bool = False, announce: Report = silent,
    ) -> None:  # fmt: skip
        """Check the cluster and the machine. This changes nothing. Without `given`, the node keeps its addresses."""
        facts = cluster.facts()
        if node not in facts.votes:
            text = f"{node} is not a node of the cluster: "
            raise ClientError(Exit.NO_SUCH_OBJECT, text, f"to add it, run: ha cluster add-node {node}=ADDRESS")
        self._shell, self._cluster, self._record = shell, cluster, Unfinished(shell.root, "replace-node", node)
        self._situation = situation = find_situation(shell, facts, node)
        self._spreading = Spreading(shell.root, peers_of(shell, timeout_s), situation)
        self._admission = Admission(shell, cluster, situation, timeout_s, announce, tests_fencing=tests_fencing)
        self._is_online, self._begun = node in facts.online, self._record.load()
        self._machine, self.addresses = find_machine(shell, node, self._candidates(given))
        self.links = situation.links(self.addresses)
        role, has_keys = situation.role_of(self._machine), situation.has_keys(self._machine)
        if self._is_online and not has_keys:
            raise self._still_online()
        if role == "other" or (role == "node" and not (given or self._is_online)):
            raise occupied(node, self._machine)
        self.is_new = role != "node"
        self.fences = self._admission.fences and self.is_new
        self.locks_out = self.is_new and not has_keys
        own = self._machine.settings.networks if self._machine.settings else ()
        has_moved = all(x in each.listed for x, each in zip(given, own, strict=False))
        self.restarts = not self._is_online or not has_moved
        """False if the node runs as it should, and only the last steps remain."""
        self._spreads = bool(given) and not situation.absent
        if self.restarts:
            self._check_restart(given, force=force)
        elif not self.is_new and self._begun is None:
            raise self._still_online()

    def _candidates(self, given: Addresses) -> list[Addresses]:
        situation = self._situation
        if given:
            situation.require_fitting(given)
            return [(each,) for each in given]
        if not all(spare := situation.spare()):
            text = f"the settings of the other nodes have no address of {situation.node}: "
            raise ClientError(Exit.USAGE, text, f"say {situation.node}=ADDRESS")
        return spare

    def _still_online(self) -> ClientError:
        node = self._situation.node
        return ClientError(
            Exit.UNSAFE,
            f"{node} is online, and only a node that is down is replaced. Nothing was changed. ",
            f"Run `ha cluster stop` on it and switch it off, or name new addresses as {node}=ADDRESS",
        )

    def _check_restart(self, given: Addresses, *, force: bool) -> None:
        situation = self._situation
        if not all(x in each.listed for x, each in zip(given, situation.settings.networks, strict=False)):
            situation.require_all_online()
        if self._is_online:
            refuse(Exit.UNSAFE, [] if force else self._cluster.absence_obstacles(situation.node), FORCE)
        if self.locks_out or not (self.is_new or self._is_online):
            situation.require_down()
        if self.locks_out or self._is_online:  # otherwise the node's start may be what gives quorum
            situation.require_quorum()
        if not self._rotates:
            situation.require_equal_keys()
        self._copy = self._spreading.copy_for(self.addresses, changes_files=self._spreads)
        if self.is_new:
            self._admission.check(self._copy)

    @property
    def _rotates(self) -> bool:
        return self.locks_out and not self._situation.why_no_rotation

    def risks(self) -> list[str]:
        found = self._cluster.stop_warnings(self._situation.node) if self.restarts else []
        found = [*found, *name_warnings(self._situation.node, self._machine, self._situation.facts.votes)]
        if self.fences:
            found += [f"{text}; correct the map first" for text in self._admission.shared_outlets()]
        return [*found, *self._situation.risks_of_return()] if self.locks_out else found

    def run(self, report: Report) -> Result:
        """Return what has moved when the standby ended."""
        node = self._situation.node
        was_in_standby = self._begun.keeps_standby if self._begun else self._cluster.is_in_standby(node)
        keeps_standby = was_in_standby and not self.is_new
        self._record.begin(keeps_standby=keeps_standby)
        if self.restarts:
            self._take_down(report)
            self._bring_in(report)
        if self.is_new:
            self._admission.test(report)
        result = Result() if keeps_standby else self._cluster.end_standby(node)
        self._record.end()
        return result

    def _take_down(self, report: Report) -> None:
        node = self._situation.node
        if self._is_online:
            require_moved(self._cluster.evacuate(node))
            report(f"{node} is in standby, and runs no resources")
        if self._machine.settings is not None:
            self._admission.halt()
        if self._rotates:
            if self._spreads:
                self._spreading.equalise(())
            lock_out(self._shell, self._situation, report)

    def _bring_in(self, report: Report) -> None:
        if self._spreads:
            self._spreading.move(self.addresses)
            report(f"the other nodes expect {self._situation.node} at {', '.join(map(str, self.addresses))}")
        if self.is_new:
            with_new_keys = self._spreading.copy_for(self.addresses, changes_files=self._spreads)
            self._admission.install(with_new_keys, self.addresses, report)
        elif self._spreads and self._machine.settings is not None:
            self._spreading.move_own(self.addresses, self._machine.settings)
        self._admission.start(self._copy)
