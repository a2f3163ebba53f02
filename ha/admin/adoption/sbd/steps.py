# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands that change the owner or the settings of the watchdog.

sbd's unit refuses a manual stop but is part of corosync's, so every such change stops corosync. Settings are appended
to their files, where the last one counts.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator

from ha.admin.adoption.sbd.facts import SbdFacts
from ha.admin.adoption.sbd.situation import Situation, Step
from ha.cib.language.options import ClusterOptions
from ha.crm.model.self_fencing import least_corosync_timeout_ms, least_wait_ms
from ha.lib.environment.files import SBD_FILES
from ha.lib.sbd.settings import DEFAULT_WATCHDOG

ONE_NODE = "on one node"
EVERY_NODE = "on every node"
IN_TURN = ", one at a time"
APPHBD_CF = "/etc/ha.d/apphbd.cf"
MIN_TIMEOUT_MS = 5_000
"""sbd's default. It leaves time to replace a frozen rmd or apphbd."""
_WAIT = "crm_resource --wait"
_AWAIT_JOIN = "until crmadmin --status $(crm_node --name) | grep -E 'S_IDLE|S_NOT_DC'; do sleep 2; done"


def self_fencing_times_s(situation: Situation) -> tuple[int, int]:
    """Return the watchdog's timeout and stonith-watchdog-timeout for self-fencing. Neither is shorter than with sbd."""
    deadtime_ms = max(each.deadtime_ms for each in situation.facts.values())
    device_ms = max(each.device_wait_ms for each in situation.facts.values())
    least_ms = least_corosync_timeout_ms(deadtime_ms, device_ms)
    timeout_s = _seconds(max(MIN_TIMEOUT_MS, situation.sbd_timeout_ms, least_ms))
    return timeout_s, _seconds(max(situation.wait_ms, least_wait_ms(deadtime_ms, timeout_s * 1000, device_ms)))


def to_self_fencing(situation: Situation) -> tuple[Step, ...]:
    """Return the outage that leads from Pacemaker with diskless sbd to Heartbeat with self-fencing."""
    timeout_s, wait_s = self_fencing_times_s(situation)

    def configure(facts: SbdFacts) -> str:
        device = facts.own_watchdog or (facts.running and facts.running.watchdog) or DEFAULT_WATCHDOG
        return _append(APPHBD_CF, f"watchdog_device {device}", f"watchdog_timeout_ms {timeout_s * 1000}")

    return _outage(
        situation,
        before=[_set_option(situation.wait_name, f"{wait_s}s")],
        while_down=[
            (EVERY_NODE, "systemctl disable sbd"),
            *_by_node(situation, configure),
            (EVERY_NODE, "ha commands switch"),
        ],
        after=[(ONE_NODE, "ha fencing status")],
    )


def to_diskless_sbd(situation: Situation) -> tuple[Step, ...]:
    """Return the outage that leads from Heartbeat with self-fencing to Pacemaker with diskless sbd."""
    device_ms = max(each.device_wait_ms for each in situation.facts.values())
    timeout_s = _seconds(max(situation.sbd_timeout_ms, device_ms + MIN_TIMEOUT_MS))  # sbd must outlast the vote

    def configure(facts: SbdFacts) -> str:
        return _append(
            _sbd_file(facts), f"SBD_WATCHDOG_DEV={facts.own_watchdog or DEFAULT_WATCHDOG}",
            f"SBD_WATCHDOG_TIMEOUT={timeout_s}", "SBD_PACEMAKER=yes", "SBD_SYNC_RESOURCE_STARTUP=yes",
        )  # fmt: skip

    return _outage(
        situation,
        before=[_set_option(situation.wait_name, f"{max(2 * timeout_s, _seconds(situation.wait_ms))}s")],
        while_down=[
            *_by_node(situation, configure),
            (EVERY_NODE, "systemctl enable sbd"),
            (EVERY_NODE, "ha commands restore"),
        ],
        after=[],
    )


def watchdog_fencing_off(situation: Situation) -> Step:
    """Return the step that sets the option to 0. Deleting it could uncover a value under its other name."""
    return _set_option(situation.wait_name, "0")


def _outage(situation: Situation, before: list[Step], while_down: list[Step], after: list[Step]) -> tuple[Step, ...]:
    """Return the steps around a stop of the whole cluster. Resources start again only after the last of them.

    corosync stops only when no manager runs any more, since a manager that loses quorum can get its node reset.
    """
    name, is_stopped = ClusterOptions.stop_all_resources.name, situation.options.stop_all_resources
    return (
        *([] if is_stopped else [_set_option(name, "true")]),
        *before,
        (ONE_NODE, _WAIT),
        (EVERY_NODE + IN_TURN, "systemctl stop pacemaker"),
        (EVERY_NODE, "systemctl stop corosync"),
        *while_down,
        *_by_node(situation, lambda facts: f"systemctl start {_corosync_units(facts)}"),
        (EVERY_NODE, "systemctl start pacemaker"),
        (EVERY_NODE, _AWAIT_JOIN),
        *after,
        *([] if is_stopped else [(ONE_NODE, f"crm_attribute --name {name} --delete")]),
    )


def _by_node(situation: Situation, command_for: Callable[[SbdFacts], str]) -> Iterator[Step]:
    """Yield one step for all nodes if their commands are equal, and otherwise one for each."""
    commands = {node: command_for(facts) for node, facts in situation.facts.items()}
    if len(set(commands.values())) == 1:
        yield EVERY_NODE, next(iter(commands.values()))
    else:
        yield from ((f"on {node}", command) for node, command in commands.items())


def _set_option(name: str, value: str) -> Step:
    return ONE_NODE, f"crm_attribute --name {name} --update {value}"


def _append(path: str, *lines: str) -> str:
    """Return a command that appends lines. An empty one comes first, because the file may lack its last newline."""
    return rf"printf '%s\n' {shlex.join(['', *lines])} >>{shlex.quote(path)}"


def _sbd_file(facts: SbdFacts) -> str:
    return facts.settings.source if facts.settings else SBD_FILES[0]


def _corosync_units(facts: SbdFacts) -> str:
    return "corosync corosync-qdevice" if facts.device_wait_ms else "corosync"


def _seconds(time_ms: int) -> int:
    return -(-time_ms // 1000)
