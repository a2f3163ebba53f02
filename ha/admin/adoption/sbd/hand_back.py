# SPDX-License-Identifier: GPL-2.0-or-later
"""What self-fencing and sbd mean for a move from Heartbeat to Pacemaker."""

from __future__ import annotations

from collections.abc import Iterator

from ha.admin.adoption.model import Concern
from ha.admin.adoption.sbd import steps
from ha.admin.adoption.sbd.facts import SbdFacts
from ha.admin.adoption.sbd.situation import Situation, common_findings, finding

SELF_FENCING = "self-fencing"


def hand_back_findings(situation: Situation) -> list[Concern]:
    return [*common_findings(situation), *_watchdog_fencing(situation), *_swap(situation)]


def _watchdog_fencing(situation: Situation) -> Iterator[Concern]:
    if not situation.wait_ms:
        return
    name = situation.wait_name
    if nodes := situation.nodes(lambda each: each.own_watchdog or not _follows_pacemaker(each)):
        if situation.uncovered and situation.nodes(lambda each: each.own_watchdog):
            yield _lost_fencing(situation)
            return
        yield finding(
            True, SELF_FENCING, name,
            f"{name} is set, but on {nodes} the watchdog does not belong to an sbd that follows Pacemaker: Pacemaker "
            "would exit there, or count a node as fenced that still runs",
            "turn self-fencing off, delete any fence_watchdog device, and rely on the other fence devices",
            (steps.watchdog_fencing_off(situation),),
        )  # fmt: skip
    elif 0 < situation.wait_ms < situation.sbd_timeout_ms:
        yield finding(
            True, "sbd", name, f"{name} is shorter than SBD_WATCHDOG_TIMEOUT: Pacemaker would exit",
            f"set {name} to {2 * situation.sbd_timeout_ms // 1000}s",
        )  # fmt: skip


def _lost_fencing(situation: Situation) -> Concern:
    nodes, name = ", ".join(situation.uncovered), situation.wait_name
    text = (
        f"no fence device covers {nodes}, and Pacemaker cannot use Heartbeat's self-fencing: after the move, a lost "
        "node would not be fenced, and its resources would not be recovered"
    )
    remedy = f"add a fence device for {nodes}, and check again. If the cluster can have none, it needs diskless sbd"
    if missing := situation.nodes(lambda each: each.settings is None):
        remedy += f": install sbd on {missing}, keep it disabled (`systemctl disable sbd`), and check again"
        return finding(True, SELF_FENCING, name, text, remedy)
    if situation.options.maintenance_mode:
        return finding(True, SELF_FENCING, name, text, f"{remedy}: end maintenance-mode, and check again")
    remedy += ": resolve the other findings, and then take these steps. They stop all resources"
    return finding(True, SELF_FENCING, name, text, remedy, steps.to_diskless_sbd(situation))


def _swap(situation: Situation) -> Iterator[Concern]:
    """Yield what would go wrong between Heartbeat's stop and Pacemaker's start."""
    if nodes := situation.nodes(lambda each: each.own_watchdog and each.driver.nowayout):
        yield finding(
            True, "watchdog", "nowayout",
            f"stopping Heartbeat would reset {nodes}: the watchdog cannot be stopped (nowayout)",
            "set nowayout=0 for its driver, or remove it from apphbd.cf and ha.cf. Then reboot one node at a time",
        )  # fmt: skip
    elif not situation.wait_ms and (nodes := situation.nodes(lambda each: each.own_watchdog)):
        text = f"Pacemaker does not use Heartbeat's watchdog on {nodes}: a hung node is not reset by it"
        yield finding(False, "watchdog", "watchdog_device", text)
    if nodes := situation.nodes(_waits_in_vain):
        yield finding(
            True, "sbd", "SBD_SYNC_RESOURCE_STARTUP",
            f"Pacemaker would wait for sbd for ever on {nodes}: SBD_SYNC_RESOURCE_STARTUP is on in sbd's file, but the "
            "running sbd does not follow Pacemaker",
            "set SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no there, and change them only after the move",
        )  # fmt: skip


def _follows_pacemaker(facts: SbdFacts) -> bool:
    return facts.running is not None and facts.running.follows_pacemaker


def _waits_in_vain(facts: SbdFacts) -> bool:
    return bool(facts.running and not _follows_pacemaker(facts) and facts.settings and facts.settings.syncs_startup)
