# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing on the DC: what the graph orders, what a half of two nodes needs, and what others have done.

A fence is believed only when stonithd confirms it. Then, in this order: the status says that the node is down and
nothing runs there, ccm may count it out of the quorum, and TE goes on to what waited.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from ha.ccm.msg import ConfirmedDown, View, lives
from ha.crm.core.context import Context
from ha.crm.model.priorities import weight_of
from ha.log_events import FencingFailed, NodeFenced
from ha.machine import Instant
from ha.stonith.msg import BY_HAND, FenceAction, Fenced, FenceNode, shown_device
from ha.te.msg import RequestAction

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

DEFAULT_TIMEOUT_MS = 60_000
RETRY_MS = 1_000
MAX_RETRY_MS = 60_000
RANK_DELAY_DEADTIMES = 2
"""In a race of two halves the one that was not DC waits this many deadtimes, so that they do not shoot each other.
Where the devices have different delays for the two, those alone count."""


class Shot(msgspec.Struct):
    """`request` is None for a fence that no graph ordered."""

    message: FenceNode
    request: RequestAction | None


class Fencing:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.shots: dict[str, Shot] = {}
        self.confirmed: dict[str, Instant] = {}
        self.early: set[str] = set()
        """Confirmed while they still counted as members: ccm is told once more when they do not."""
        self.tries: dict[str, int] = {}
        self.lives: dict[str, str] = {}
        """The latest of each node that was a member since we started."""
        self.causes: dict[str, str] = {}
        """By the last decision."""

    def requested(self, request: RequestAction) -> None:
        """TE has come to a fence in the graph."""
        word = request.meta.get("stonith_action", "reboot")
        action: FenceAction = "on" if word == "on" else "off" if word in ("off", "poweroff") else "reboot"
        timeout_ms = max(request.timeout_ms, DEFAULT_TIMEOUT_MS)
        delay_ms = int(request.meta.get("priority-fencing-delay", "0")) * 1000
        self._shoot(request.node, action, timeout_ms, request, self.causes.get(request.node, ""), delay_ms)

    def _shoot(
        self,
        target: str,
        action: FenceAction,
        timeout_ms: int,
        request: RequestAction | None,
        cause: str,
        delay_ms: int = 0,
        race_delay_ms: int = 0,
    ) -> None:
        for shot in self.shots.values():
            if (shot.message.target, shot.message.action) == (target, action):
                shot.request = request or shot.request  # under way already: one shot answers both
                return
        number = self.context.request_id()
        message = FenceNode(
            request_id=number,
            target=target,
            action=action,
            timeout_ms=timeout_ms,
            delay_ms=delay_ms,
            race_delay_ms=race_delay_ms,
            view=self.context.view_id,
            cause=cause,
        )
        self.shots[number] = Shot(message, request)
        self.crmd.timeline.on_fencing(target, action)
        self.context.note("warning", f"fencing {target} ({action})" + (f": {cause}" if cause else ""))
        self.context.send("stonithd", message)

    def linked(self) -> None:
        """stonithd is there (again): ask again, by the same ids, in the view of now."""
        if not self.crmd.election.is_dc:
            return
        for shot in self.shots.values():
            shot.message = replace(shot.message, view=self.context.view_id)
            self.context.send("stonithd", shot.message)

    def ended(self, message: Fenced) -> None:
        shot = self.shots.pop(message.request_id, None)
        known = self.lives.get(message.target, message.life)
        if message.ok and message.action != "on" and message.life not in ("", known) and message.device != BY_HAND:
            message = replace(message, is_back=True)  # told late: the teller had not heard of that
        if message.is_back:
            self.context.note("notice", f"{message.target} was fenced, and rejoined before the result arrived")
        elif message.ok and message.action != "on":
            if message.life and (message.target, message.life) == (self.context.node, self.lives.get(message.target)):
                self._outlived(message)
                return
            self._confirmed(message)
        if shot is None:
            if message.ok:
                self.crmd.scheduling.news(f"{message.target} was fenced")
            return
        if message.ok:
            self.tries.pop(message.target, None)
            if message.action == "on":
                self._unfenced(message, shot.request)
        else:
            event = None if message.action == "on" else FencingFailed(message.target)
            self.context.note("error", f"fencing {message.target} failed: {message.reason}", event)
        is_down = message.ok and not message.is_back
        if shot.request is not None:
            reason = "the node has rejoined meanwhile" if message.is_back else message.reason
            self.crmd.transition.fenced(shot.request, is_down, reason)
        elif not is_down:
            self._retry_later(message.target)

    def _outlived(self, message: Fenced) -> None:
        """The device cuts only the storage, or another node's power, or a person was wrong: the others start elsewhere
        what runs here, and take this node in no more. Pacemaker's fence-reaction=stop."""
        by = shown_device(message.device) or "another node"
        self.context.note("critical", f"this node was fenced by {by} but is still running; leaving the cluster")
        self.crmd.shutdown.leave("the other nodes treat this node as fenced", nothing_runs=False)

    def _unfenced(self, message: Fenced, request: RequestAction | None) -> None:
        """The policy engine learns when, and by which definitions of the devices: changed ones unfence anew."""
        self.crmd.failures.set(message.target, "#node-unfenced", str(message.at_s or self.context.unix_s()))
        for name, attribute in (("digests_all", "#digests-all"), ("digests_secure", "#digests-secure")):
            if request is not None and name in request.meta:
                self.crmd.failures.set(message.target, attribute, request.meta[name])

    def _confirmed(self, message: Fenced) -> None:
        """Whoever asked for it. A crmd that is not DC keeps it in mind for the day it is."""
        target = message.target
        how = message.action + (f" by {shown_device(message.device)}" if message.device else "")
        self.crmd.timeline.on_status(self.crmd.status.copy.nodes, fenced=target)
        self.crmd.timeline.on_fenced(target, f"fenced {target} ({how}) in {message.exec_ms} ms")
        self.context.note("notice", f"{target} is fenced ({how})", NodeFenced(target))
        self.confirmed[target] = self.context.now
        if target in self.context.members():
            self.early.add(target)
        self.crmd.join.drop(target)  # it may still count as a member until ccm misses it
        if self.crmd.election.is_dc and self.crmd.ground.loaded:
            self.crmd.departures.node_fenced(target)
        self.context.send("ccm", ConfirmedDown(nodes=(target,)))

    def ccm_linked(self) -> None:
        """ccm is there again: what it was told may have ended with its predecessor."""
        if nodes := tuple(sorted(self.confirmed.keys() - set(self.context.members()))):
            self.context.send("ccm", ConfirmedDown(nodes=nodes))

    def saw_members(self, view: View, *, are_all_known: bool) -> None:
        """Who comes from another partition may have had a node in its view that we know as fenced, and have lost it
        since: what we know counts no more (P1). At worst a node is fenced once more."""
        members = view.names()
        if not are_all_known:
            for node in sorted(self.confirmed.keys() - set(members)):
                self.context.note("info", f"forgetting that {node} was fenced: it may have joined another partition")
            self.confirmed.clear()
        # Nobody waits any more for the fence of one that is back: an agent may hang for minutes.
        latest = lives(view.members)
        begun_anew = {node for node, life in latest.items() if self.lives.get(node) != life}
        self.lives.update(latest)
        for key, shot in list(self.shots.items()):
            if shot.message.target in (members if shot.request is None else begun_anew):
                del self.shots[key]
                if shot.request is not None:
                    self.crmd.transition.fenced(shot.request, False, "the node has rejoined meanwhile")
        for node in members:
            self.confirmed.pop(node, None)
            self.tries.pop(node, None)
            self.context.disarm(f"fencing/{node}")
        for node in sorted(self.early):
            if node in self.confirmed:
                self.context.send("ccm", ConfirmedDown(nodes=(node,)))
        self.early.clear()

    def review(self) -> None:
        """The DC has read the CIB: what was confirmed while another was DC, and what nobody else will order."""
        for node in sorted(self.confirmed):
            record = self.crmd.status.copy.nodes.get(node)
            if record is not None and (record.in_cluster or record.attributes.get("expected") != "down"):
                self.crmd.departures.node_fenced(node)
        for node in sorted(self.crmd.takeover_grace.losses):
            self._fence_the_other_half(node)

    def _fence_the_other_half(self, node: str) -> None:
        """Two nodes: the policy engine may not fence without quorum, and there is none before the fence. A tie-breaker
        says who has quorum, and the half that has none must not shoot the one that has. Nor must one that has
        not met the other since it booted: it has to wait for it anyway, and the other may be at work."""
        view, settings = self.context.view, self.context.settings
        assert view is not None, "a DC has a view"
        if (
            len(self.context.nodes) != 2
            or self.context.node not in self.context.nodes  # we were deleted: the two are the cluster
            or settings.has_tie_breaker
            or view.quorate
            or node in self.confirmed
            or node not in self.context.nodes
            or self.crmd.takeover_grace.losses[node].clean
            or self.crmd.takeover_grace.losses[node].by_status
            or not self.crmd.ground.configuration.stonith_enabled
            or f"fencing/{node}" in self._under_way()
        ):
            return
        if self.crmd.ground.configuration.manages_nothing:
            text = f"not fencing lost node {node}: maintenance-mode is set. To fence it, run: ha fencing fence {node}"
            self.context.note("warning", text)
            return
        cause = "the peer of a two-node cluster is lost"
        configuration = self.crmd.ground.configuration
        action: FenceAction = "off" if configuration.fences_off else "reboot"
        timeout_ms = max(configuration.fencing_timeout_ms, DEFAULT_TIMEOUT_MS)
        self._shoot(node, action, timeout_ms, None, cause, *self._delays_ms(node))

    def _delays_ms(self, node: str) -> tuple[int, int]:
        """By the more important resources; the race's own where that is not asked for, or both halves have the same."""
        configuration, nodes = self.crmd.ground.configuration, self.crmd.status.copy.nodes
        ours, theirs = (
            weight_of(nodes[each].resources, configuration.priorities) if each in nodes else 0
            for each in (self.context.node, node)
        )
        if configuration.priority_fencing_delay_ms and ours != theirs:
            return (configuration.priority_fencing_delay_ms if theirs > ours else 0), 0
        rank_delay_ms = RANK_DELAY_DEADTIMES * self.context.settings.deadtime_ms
        return 0, (0 if self.crmd.membership.was_dc_before else rank_delay_ms)

    @property
    def is_under_way(self) -> bool:
        return bool(self.shots)

    @property
    def deciding_quorum(self) -> bool:
        """A half of two nodes is being shot: whether we have quorum is known when that has ended."""
        return any(s.request is None and s.message.target not in self.tries for s in self.shots.values())

    @property
    def quorum_is_open(self) -> bool:
        """The other half may still be fenced: the last attempt failed, and there is another to come."""
        return self.deciding_quorum or bool(self.tries)

    def _under_way(self) -> set[str]:
        return {f"fencing/{shot.message.target}" for shot in self.shots.values()} | {
            f"fencing/{node}" for node in self.tries
        }

    def _retry_later(self, node: str) -> None:
        tries = self.tries.get(node, 0)
        self.tries[node] = tries + 1
        self.context.arm(f"fencing/{node}", min(MAX_RETRY_MS, RETRY_MS << min(tries, 10)))

    def fired(self, timer: str) -> None:
        node = timer.partition("/")[2]
        if not self.crmd.election.is_dc or node not in self.tries:
            return
        if not self.crmd.ground.loaded:
            self.context.arm(timer, RETRY_MS)
            return
        tries = self.tries.pop(node)
        if node in self.crmd.takeover_grace.losses:
            self._fence_the_other_half(node)
            self.tries[node] = tries

    def forget(self) -> None:
        """Not DC any more: who asked TE is gone; the fences themselves go on."""
        self.shots = {}
        for node in sorted(self.tries):
            self.context.disarm(f"fencing/{node}")
        self.tries = {}
