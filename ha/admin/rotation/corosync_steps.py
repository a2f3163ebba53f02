# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives all nodes a new key for corosync. Functions raise ClientError.

Problem. corosync boots with a single key, so a node that loses its power returns only if the others end up with the
key that is in its file. They cannot ask it which one that is.

Rule. The other nodes store the key as an `offer`. Once all have answered, the coordinator stores it and reloads
corosync in a single request, and does so even if a node has been lost since its answer. In every other case the former
key is restored. So the lost node has the wrong key only if it was lost between its write and its answer, or, being the
coordinator, between its write and the reload.

Such a node is a partition of its own, as if its network had failed, and the rules for quorum treat it as one. The next
rotation repairs that without knowing who has which key: all nodes get the offer, and each partition is reloaded.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

from ha.admin.kit.peers import Peers, on_each, require_reachable
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.rotation import requests
from ha.admin.rotation.offer import WINDOW_S
from ha.admin.rotation.requests import CorosyncState
from ha.admin.setup import corosync
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while

JOIN_TIMEOUT_S = 60
POLL_S = 0.5
_CHECK = requests.CheckCorosync(wants_state=True)
_ANSWER: Any = CorosyncState | str


class CorosyncRotation:
    def __init__(self, shell: Shell, nodes: Sequence[str]) -> None:
        """Check the nodes. `run` must follow at once."""
        require_reachable(shell, nodes)
        self._peers, self._nodes, self._own = Peers(shell, "rotation"), nodes, shell.own
        self._offering = Peers(shell, "rotation", WINDOW_S)
        began_s = time.monotonic()
        answers = self._peers.ask_all(dict.fromkeys(nodes, _CHECK), _ANSWER)
        self._time_left_s = WINDOW_S - (time.monotonic() - began_s)
        digests = {name: each if isinstance(each, str) else each.digest for name, each in answers.items()}
        if others := [name for name, digest in digests.items() if digest != digests[shell.own]]:
            text = f"corosync.conf differs between {shell.own} and {', '.join(others)}, so corosync cannot be reloaded"
            raise ClientError(Exit.CONFIGURATION, f"{text}: ", "copy the right file to all nodes")
        self._states = {name: each for name, each in answers.items() if isinstance(each, CorosyncState)}
        self._partitions = _partitions(self._states)

    def run(self, report: Report) -> None:
        key = corosync.new_key()
        if len(self._states) < len(self._nodes):
            self._run_as_0_3_0(key, report)
            return
        self._peers.send(requests.EndOffer(), [name for name, each in self._states.items() if each.has_offer])
        self._offer_to_others(key)
        self._peers.ask(self._own, requests.OfferKey(key, self._deadline_s(self._own), reloads=True), object)
        apart = [each[0] for each in self._partitions if self._own not in each]
        self._peers.ask_all({name: requests.LoadOffer(self._deadline_s(name)) for name in apart}, object)
        report("all nodes have stored the new key")
        self._peers.send(requests.AwaitOffer(key), self._nodes)
        if apart:
            self._await_contact()
            report("all nodes are in contact again")

    def _offer_to_others(self, key: bytes) -> None:
        others = [name for name in self._nodes if name != self._own]
        try:
            self._offering.ask_all({name: requests.OfferKey(key, self._deadline_s(name)) for name in others}, object)
        except ClientError:  # a node that does not get the next request ends its offer by itself, only later
            on_each(lambda name: self._offering.ask(name, requests.EndOffer(), object), others)
            raise

    def _deadline_s(self, node: str) -> float:
        """Return a time on the node's clock that is not later than WINDOW_S after the first request."""
        return self._states[node].clock_s + self._time_left_s

    def _await_contact(self) -> None:
        def missing() -> str:
            members = self._peers.ask(self._own, _CHECK, CorosyncState).members
            return ", ".join(name for name, each in self._states.items() if each.node_id not in members)

        if names := wait_while(missing, JOIN_TIMEOUT_S, POLL_S):
            text = f"all nodes use the new key, but corosync on {self._own} has no contact with {names}: "
            raise ClientError(Exit.TIMEOUT, text, "check the network with `corosync-cfgtool -s`")

    def _run_as_0_3_0(self, key: bytes, report: Report) -> None:
        """Rotate without offers, which a node of release 0.3.0 does not know."""
        self._peers.send(requests.StoreCorosyncKey(key), self._nodes)
        self._peers.send(requests.VerifyCorosyncKey(key), self._nodes)
        report("all nodes have stored the new key")
        self._peers.ask(self._own, requests.ReloadCorosync(), object)


def _partitions(states: Mapping[str, CorosyncState]) -> list[tuple[str, ...]]:
    """Return the groups of nodes that are in contact. Raises ClientError if their answers contradict each other."""
    if len({each.node_id for each in states.values()}) < len(states):
        text = f"two of the names {', '.join(states)} lead to the same node. Nothing was changed: "
        raise ClientError(Exit.CONFIGURATION, text, "correct DNS or /etc/hosts")
    groups = {tuple(name for name in states if states[name].node_id in each.members) for each in states.values()}
    if sum(map(len, groups)) != len(states):
        raise ClientError(Exit.TRY_AGAIN, "a node is joining or leaving. Nothing was changed: ", "try again")
    return sorted(groups)
