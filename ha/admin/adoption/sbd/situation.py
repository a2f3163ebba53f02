# SPDX-License-Identifier: GPL-2.0-or-later
"""The input and the result of the checks, and the findings that hold for both directions of a move."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import TypeAlias

from ha.admin.adoption.model import Concern
from ha.admin.adoption.sbd.facts import SbdFacts
from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import cluster_options
from ha.cib.language.options import ClusterOptions
from ha.cib.language.parse import parse_own
from ha.cib.language.values import milliseconds
from ha.lib.sbd.model import disks_needed
from ha.stonith.model.configuration import parse_configuration

WITH_DISK = "sbd with a disk"
Step: TypeAlias = tuple[str, str]
"""Where to run a shell command, such as "on every node", and the command. It must have ended before the next step."""


def finding(blocks: bool, topic: str, about: str, text: str, remedy: str = "", steps: tuple[Step, ...] = ()) -> Concern:
    """Return a concern whose text begins with `topic`. It is `about` one setting, device or node."""
    return Concern(blocks=blocks, code="sbd", text=f"{topic}: {text}", remedy=remedy, steps=steps, subjects=(about,))


class Situation:
    """A cluster before its move. Raises ConfigurationError if `cib` is not a CIB.

    `covered` are the nodes that can be fenced without fence_watchdog. `now_s` is the Unix time for the CIB's rules.
    """

    def __init__(self, facts: Mapping[str, SbdFacts], cib: bytes, covered: Collection[str], now_s: int | None) -> None:
        self.facts = dict(sorted(facts.items()))
        self.fencing = parse_configuration(cib, now_s)
        self.options = cluster_options(next(parse_own(cib).iter("configuration")), now_s)
        self.uncovered = sorted({*self.fencing.targets, *map(node_key, facts)} - set(map(node_key, covered)))
        """The cluster nodes and remote nodes that no fence device covers."""
        option = ClusterOptions.fencing_watchdog_timeout_ms
        self.wait_name = self.options.given_name(option) or option.name
        """stonith-watchdog-timeout, under the name that this cluster uses."""
        self.wait_ms = self.options.fencing_watchdog_timeout_ms

    def nodes(self, condition: Callable[[SbdFacts], object]) -> str:
        """Return the names of the nodes whose facts meet the condition, as text. It is empty if there are none."""
        return ", ".join(node for node, each in self.facts.items() if not each.error and condition(each))

    @property
    def sbd_timeout_ms(self) -> int:
        """The longest watchdog timeout in sbd's files."""
        settings = (each.settings for each in self.facts.values() if each.settings)
        return max((milliseconds(each.timeout) or 0 for each in settings), default=0)


def common_findings(situation: Situation) -> Iterator[Concern]:
    for node, facts in situation.facts.items():
        if facts.error:
            yield finding(True, "sbd", node, f"cannot check sbd and the watchdog on {node}: {facts.error}")
    if nodes := situation.nodes(lambda each: each.is_enabled and each.running is None):
        yield finding(
            True, "sbd", "sbd.service",
            f"sbd is enabled but does not run on {nodes}: the move would start it, and would stop halfway if sbd fails",
            "run `systemctl disable sbd` there, or start sbd by restarting corosync on one node at a time",
        )  # fmt: skip
    for node, facts in situation.facts.items():
        if facts.unreadable:
            yield _lost_disks(node, facts)


def _lost_disks(node: str, facts: SbdFacts) -> Concern:
    """Return the finding for a node whose sbd misses a disk. During a move, only the disks keep it from a reset."""
    total = len(facts.disks)
    is_reset = total - len(facts.unreadable) < disks_needed(total)
    result = "the move would reset the node" if is_reset else "if another disk fails during the move, the node is reset"
    return finding(
        is_reset, WITH_DISK, node, f"sbd on {node} cannot read {', '.join(facts.unreadable)}: {result}",
        "repair the storage, and check again. If sbd's file has been given a new disk, reboot the node in standby",
    )  # fmt: skip
