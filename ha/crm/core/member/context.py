# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's outbox, with what every part needs in order to send: names, clocks, links and request ids."""

from __future__ import annotations

import hashlib
from collections import deque

from msgspec import Struct, structs

from ha.ccm.msg import LayerSettings
from ha.crm.core.member.batches import Batches
from ha.crm.model import PROTOCOL_VERSION
from ha.crm.msg import Batchable
from ha.lib.machine import Instant, Local, Message, Outbox, Remote

RETRY_SHARE = 5
"""A retry waits for a fifth of the time since the first attempt, so that an overloaded node can catch up."""
MAX_RETRY_MS = 2_000


class Settings(Struct, frozen=True):
    """What the crmd takes from ha.cf or corosync, and from rmd."""

    node: str
    nodes: tuple[str, ...]
    """The nodes of ha.cf in their order. They count until a view lists the nodes."""
    deadtime_ms: int
    initdead_ms: int
    feature_set: str = PROTOCOL_VERSION
    """Differs from the default only in tests of rolling upgrades."""
    has_tie_breaker: bool = False
    has_ping_tie_breaker: bool = False
    tie_breaker_wait_ms: int = 0
    """The longest time that the tie-breaker may take to decide."""
    has_two_node_rule: bool = True
    """The cluster layer gives one of two nodes quorum only when the other is down, unless it has a tie-breaker."""
    least_deadtime_ms: int = 0
    """The shortest deadtime that an adaptive failure detector may use."""
    start_state: str = ""
    """PCMK_node_start_state, as it was when the node started."""
    start_id: str = ""
    """Identifies this start of the node. A reload or the restart of a worker does not change it."""
    action_limit: int | None = None
    """PCMK_node_action_limit, which overrides the option node-action-limit for this node."""
    layer: str = "heartbeat"
    cluster: str = ""
    """The cluster's name, if the cluster layer dictates it."""
    node_ids: dict[str, int] = {}
    """The ids of the nodes, if the cluster layer dictates them."""


class Context(Outbox):
    """Collects the effects of a step, and addresses local workers and peer crmds. It makes no decisions."""

    def __init__(self, settings: Settings) -> None:
        super().__init__()
        self.settings = settings
        self.node = settings.node
        self.incarnation = ""
        """Identifies this run of the crmd."""
        self.te_uuid = ""
        """The incarnation in the form that transition keys contain."""
        self.started_at: Instant = 0
        self.batches = Batches(self)
        self._wall_offset_ms = 0
        self._linked: set[str] = set()
        self._loopback: deque[Message] = deque()
        self._serial = 0

    def on_started(self, incarnation: str) -> None:
        self.incarnation, self.started_at = incarnation, self.now
        text = hashlib.sha256(incarnation.encode()).hexdigest()
        self.te_uuid = f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:32]}"

    def on_layer_settings(self, message: LayerSettings) -> None:
        self.settings = structs.replace(self.settings, **structs.asdict(message))

    def on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms

    def on_linked(self, worker: str) -> None:
        self._linked.add(worker)

    def on_unlinked(self, worker: str) -> None:
        self._linked.discard(worker)

    def is_linked(self, *workers: str) -> bool:
        """Return True if the crmd is connected to all of these local workers."""
        return self._linked.issuperset(workers)

    def send_to_worker(self, worker: str, message: Message) -> None:
        """Send a message to a local worker, or drop it if the worker is down. The caller resends on reconnection."""
        if worker in self._linked:
            self.send(Local(worker), message)

    def send_to_peer(self, node: str, message: Message) -> None:
        """Send a message to the crmd of a node. A message to this node is queued and handled in the same step."""
        if node == self.node:
            self._loopback.append(message)
        else:
            self.batches.send_to(node)
            self.send(Remote(node, "crmd"), message)

    def send_in_batch(self, node: str, message: Batchable) -> None:
        """Like `send_to_peer`, but the message may wait for others if the peer reads batches."""
        if node != self.node and self.batches.is_reader(node):
            self.batches.add(node, message)
        else:
            self.send_to_peer(node, message)

    def take_own_message(self) -> Message | None:
        """Return the oldest message that this crmd has sent to itself, or None."""
        return self._loopback.popleft() if self._loopback else None

    def arm_retry(self, timer: str, least_ms: int, first_sent: Instant) -> None:
        """Arm the timer for the next retry of a message. The delay grows with the time since `first_sent`."""
        self.arm_in(timer, max(least_ms, min((self.now - first_sent) // RETRY_SHARE, MAX_RETRY_MS)))

    def next_serial(self) -> int:
        self._serial += 1
        return self._serial

    def new_request_id(self) -> str:
        """Return an id that no crmd has used before or will use again."""
        return f"crmd-{self.incarnation}-{self.next_serial()}"

    def unix_ms(self) -> int:
        return max(0, self.now + self._wall_offset_ms)

    def unix_s(self) -> int:
        return self.unix_ms() // 1000
