# SPDX-License-Identifier: GPL-2.0-or-later
"""Which half of a split cluster would get the vote of the tie-breaker or quorum device, by the members' reports."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec import Struct

from ha.ccm.msg import DeviceVote
from ha.cib.language.node_names import node_key
from ha.client.source.member_reports import MemberReport, member_reports
from ha.crm.msg import NodeReport
from ha.root import Root


class Obstacle(Struct, frozen=True):
    """Why a node would not get the arbiter's vote."""

    text: str
    remedy: str


class Arbiter(Struct, frozen=True):
    """What is known against the arbiter's vote. A node that has not answered is assumed to get it."""

    obstacles: dict[str, Obstacle] = {}
    """By node."""
    askers: tuple[str, ...] = ()
    """With a tie-breaker: the members, oldest first. The oldest of a half asks for all of its nodes."""
    is_ping: bool = False

    def refusal(self, survivors: Collection[str]) -> str:
        """Return why these nodes, which have half of the votes, would not get quorum, or ""."""
        return self._obstacle(survivors).text

    def remedy(self, survivors: Collection[str]) -> str:
        return self._obstacle(survivors).remedy

    def _obstacle(self, survivors: Collection[str]) -> Obstacle:
        half = sorted(map(node_key, survivors))
        if self.is_ping and self.askers and self.askers[0] not in half:
            text = f"a ping node gives quorum only to the half that has the oldest member, {self.askers[0]}"
            return Obstacle(text, "add a node, or use a tie_breaker of another kind in ha.cf")
        asking = [name for name in self.askers if name in half][:1] or half
        return next((self.obstacles[name] for name in asking if name in self.obstacles), Obstacle("", ""))


def read_arbiter(root: Root, members: Collection[str]) -> Arbiter:
    """Ask these members. It takes as long as `member_reports` at most."""
    return arbiter_of(member_reports(root, members, with_links=True, with_votes=True))


def arbiter_of(members: Mapping[str, MemberReport]) -> Arbiter:
    reports = {node_key(name): each.report for name, each in sorted(members.items()) if each.report is not None}
    votings = {name: report.voting for name, report in reports.items() if report.voting is not None}
    with_tie_breaker = next((each for each in votings.values() if each.tie_breaker), None)
    if with_tie_breaker is None and not any(each.device for each in votings.values()):
        return Arbiter()
    kind, file = ("tie-breaker", "ha.cf") if with_tie_breaker else ("quorum device", "corosync.conf")
    obstacles = {}
    for name, voting in votings.items():
        if not (voting.tie_breaker or voting.device):
            obstacles[name] = Obstacle(f"{name} runs without the {kind}", f"add it to {file} there, and restart {name}")
        elif found := device_obstacle(name, voting.device) or _tie_breaker_obstacle(name, reports[name]):
            obstacles[name] = found
    if with_tie_breaker is None:
        return Arbiter(obstacles)
    return Arbiter(obstacles, with_tie_breaker.members, bool(with_tie_breaker.ping))


def device_obstacle(node: str, device: DeviceVote | None) -> Obstacle | None:
    """Return why a node's quorum device gives it no vote, or None if it does or there is no device."""
    if device is None or device.is_cast:
        return None
    text = f"the quorum device does not vote for {node}"
    if not device.is_registered:
        remedy = f"on {node}: systemctl enable --now corosync-qdevice; if it fails, copy its certificates there"
        return Obstacle(f"{text}: corosync-qdevice does not run there", remedy)
    remedy = f"check that corosync-qnetd runs on the arbiter, and on {node}: corosync-qdevice-tool -s -v"
    if not device.is_alive:
        cause = "corosync-qdevice there has not reached corosync-qnetd, or has crashed"
        return Obstacle(f"{text}: {cause}", f"{remedy}; if that fails: systemctl restart corosync-qdevice")
    return Obstacle(f"{text}: corosync-qnetd is unreachable from there, or withholds its vote", remedy)


def _tie_breaker_obstacle(node: str, report: NodeReport) -> Obstacle | None:
    voting = report.voting
    assert voting is not None
    if voting.test is not None and voting.test.problem:
        return Obstacle(f"on {node}, {voting.test.problem}", voting.test.remedy)
    if any((line.node, line.kind, line.state) == (voting.ping, "ping", "dead") for line in report.peers or ()):
        text = f"the tie-breaker {voting.ping} does not answer the pings of {node}"
        return Obstacle(text, f"repair the network between {node} and {voting.ping}")
    return None
