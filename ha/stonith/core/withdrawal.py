# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out when the other nodes have stored that they must no longer rely on this node's watchdog.

Problem. Peers keep a node's watchdog report on disk, and may act on it long after they were stopped and started again.

Rule. A withdrawal counts once every member of a view with quorum has received it, and a quorum has it on disk. Every
later quorum then includes a node that passes it on.

A roll call follows the withdrawal, and its answer is the receipt. Earlier releases answer it too, and only after they
have saved the reports that came before it. They cannot report that their disk has failed.
"""

from __future__ import annotations

from ha.lib.machine import Outbox, Remote
from ha.stonith.core.cluster import CRMD, Cluster
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.msg import DeviceRan, RunDevice, WithdrawalStored

WITHDRAWAL = "withdrawal"
"""The timer, and the first word of a roll call's key."""
REPEAT_MS = 500


class Withdrawal:
    """The side of the node that withdraws."""

    def __init__(self, outbox: Outbox, cluster: Cluster, watchdogs: Watchdogs) -> None:
        self._outbox, self._cluster, self._watchdogs = outbox, cluster, watchdogs
        self._request_id = ""
        """The crmd's request, until it is answered."""
        self._rounds = 0
        self._key = ""
        self._receipts: dict[str, bool] = {}
        """For each member that has answered in this round: whether the withdrawal is on its disk."""

    def on_request(self, request_id: str) -> None:
        """Begin to collect the receipts, or stop if `request_id` is empty."""
        self._request_id = request_id
        self.restart()

    def restart(self) -> None:
        """Discard the receipts after a change of the membership, or after a restart that may have lost a message."""
        self._rounds += 1
        self._key = f"{WITHDRAWAL} {self._cluster.node} {self._outbox.now} {self._rounds}"
        self._receipts = {self._cluster.node: True}
        self.ask()

    def ask(self) -> None:
        if not self._request_id or not self._cluster.quorate:
            return
        for node in self._cluster.members:
            if not self._receipts.get(node):
                self._watchdogs.send_with_roll_call(node, self._key)
        self._outbox.arm_in(WITHDRAWAL, REPEAT_MS)
        self._finish_if_stored()

    def on_answer(self, answer: DeviceRan, node: str) -> None:
        if self._request_id and answer.key == self._key:
            self._receipts[node] = not answer.is_unsaved
            self._finish_if_stored()

    def _finish_if_stored(self) -> None:
        on_disk = [node for node, is_saved in self._receipts.items() if is_saved]
        if self._receipts.keys() >= set(self._cluster.members) and self._cluster.is_quorum(on_disk):
            self._outbox.send(CRMD, WithdrawalStored(request_id=self._request_id))
            self._outbox.disarm(WITHDRAWAL)
            self._request_id = ""


class Receipts:
    """The side of the peers."""

    def __init__(self, outbox: Outbox, watchdogs: Watchdogs) -> None:
        self._outbox, self._watchdogs = outbox, watchdogs
        self._saving: dict[str, str] = {}
        """For each node, the key of its roll call that waits for the disk."""

    def on_question(self, question: RunDevice, node: str) -> None:
        """Answer at once if the node's withdrawal has arrived, and again when it is on disk."""
        if not self._watchdogs.has_withdrawn(node):
            return  # the node repeats both messages
        self._outbox.send(Remote(node, "stonithd"), DeviceRan(key=question.key, ok=False, is_unsaved=True))
        if self._saving.get(node) != question.key:
            self._saving[node] = question.key
            self._watchdogs.save(confirm=question.key)

    def on_saved(self, key: str) -> None:
        for node in [node for node, awaited in self._saving.items() if awaited == key]:
            del self._saving[node]
            self._outbox.send(Remote(node, "stonithd"), DeviceRan(key=key, ok=False))
