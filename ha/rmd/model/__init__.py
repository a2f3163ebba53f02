# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's configuration: rmd.cf, and the HA_ variables of a stanza.

A stanza uses supervisor's normal syntax. Its `command` is either the path of an external program, or
`package.module:function` for a worker that is forked from rmd's image. Settings that supervisor lacks go into
`environment=`:

    HA_START_DEADLINE_MS  deadline for the first heartbeat; 0: the worker sends no heartbeats              (10000)
    HA_RESTARTS           the restart limit, as restarts/seconds                                           (30/60)
    HA_ESCALATION         what happens beyond that limit: keep, leave, stop or reset                       (leave)
    HA_RESTART_WITH       comma-separated stanzas: when one of them dies, this one restarts after it       (none)
    HA_RTPRIO             real-time priority of a worker and its threads, where permitted; 0: none         (0)
    HA_VITAL              yes: the node is not safe without it, so it is restarted after a manual stop     (no)
    HA_ON_DEMAND          yes: it is started when a program connects to its socket, unless stopped by hand (no)
    HA_ON_REQUEST         yes: it is loaded and started when another worker asks for it, and may exit      (no)

`ha.rmd.model.notify` lists further variables for external programs.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum

from msgspec import Struct
from msgspec.structs import replace

from ha.lib.directives import ConfigError, directives, milliseconds
from ha.rmd.model.recoverymgrd import RecoveryAction

APPHBD = "apphbd"
CRMD = "crmd"
LRMD = "lrmd"
HARESOURCES = "haresources"  # instead of both, on a node without a CRM
HEARTBEAT = "heartbeat"
"""The worker whose outage the other nodes are timing: after deadtime they declare this node dead."""
MGMTD = "mgmtd"
"""This program counts for neither readiness nor health, and no shutdown waits for it."""

STALL_TIMEOUT_MS = 120_000
"""The default of `stall_timeout_ms`. A worker gets the node's value from ha.rmd.io.configuration.stall_timeout_ms."""

_FUNCTION = re.compile(r"(?P<module>[A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*):(?P<function>[A-Za-z_]\w*)")


class WorkerFunction(Struct, frozen=True):
    """Names a worker's main function, `function(root) -> int`, which is called in a fork of rmd."""

    module: str
    function: str


def worker_function(command: str) -> WorkerFunction | None:
    """Parse a stanza's command as `module:function`. Return None if it is an external program instead."""
    match = _FUNCTION.fullmatch(command.strip())
    return WorkerFunction(match["module"], match["function"]) if match else None


class Escalation(Enum):
    """What rmd does when a worker exceeds its restart limit."""

    KEEP = "keep"
    """Keep restarting the worker, once a second."""
    LEAVE = "leave"
    """Stop restarting it, leave the cluster cleanly and exit. If crmd needs this worker to leave, act as for STOP."""
    STOP = "stop"
    """Stop restarting it, have lrmd stop all resources at once, then leave the cluster and exit."""
    RESET = "reset"
    """Reset the node, as rmd.cf says."""


class Recovery(Struct, frozen=True):
    """The HA_ variables of one stanza: how its process is started and restarted."""

    start_deadline_ms: int = 10_000
    max_restarts: int = 30
    period_ms: int = 60_000
    escalation: Escalation = Escalation.LEAVE
    restart_with: frozenset[str] = frozenset()
    rtprio: int = 0
    vital: bool = False
    on_demand: bool = False
    """It is healthy without running. True for HA_ON_REQUEST too."""
    on_request: bool = False

    @property
    def beats(self) -> bool:
        return self.start_deadline_ms > 0


def recovery(environment: Mapping[str, str], worker: str) -> Recovery:
    """Parse the HA_ variables of a stanza's environment. Raises ConfigError, naming the worker and the variable."""
    result = Recovery()
    deadline = environment.get("HA_START_DEADLINE_MS")
    if deadline is not None:
        if not is_number(deadline, 0, 600_000):
            raise ConfigError(f"{worker}: invalid HA_START_DEADLINE_MS {deadline!r}: expected 0 to 600000")
        result = replace(result, start_deadline_ms=int(deadline))
    restarts = environment.get("HA_RESTARTS")
    if restarts is not None:
        number, _, period_s = restarts.partition("/")
        if not is_number(number, 1, 10_000) or not is_number(period_s, 1, 86_400):
            raise ConfigError(f"{worker}: invalid HA_RESTARTS {restarts!r}: expected restarts/seconds, such as 30/60")
        result = replace(result, max_restarts=int(number), period_ms=int(period_s) * 1000)
    escalation = environment.get("HA_ESCALATION")
    if escalation is not None:
        try:
            result = replace(result, escalation=Escalation(escalation))
        except ValueError as error:
            kinds = "keep, leave, stop or reset"
            raise ConfigError(f"{worker}: invalid HA_ESCALATION {escalation!r}: expected {kinds}") from error
    if "HA_RESTART_WITH" in environment:
        names = frozenset(name.strip() for name in environment["HA_RESTART_WITH"].split(",") if name.strip())
        if not names or worker in names:
            raise ConfigError(
                f"{worker}: invalid HA_RESTART_WITH: expected the names of other stanzas, separated by commas"
            )
        result = replace(result, restart_with=names)
    rtprio = environment.get("HA_RTPRIO", "0")
    if not is_number(rtprio, 0, 99):
        raise ConfigError(f"{worker}: invalid HA_RTPRIO {rtprio!r}: expected 0 to 99")
    vital, on_demand, on_request = (
        _is_yes(environment, variable, worker) for variable in ("HA_VITAL", "HA_ON_DEMAND", "HA_ON_REQUEST")
    )
    return replace(result, rtprio=int(rtprio), vital=vital, on_demand=on_demand or on_request, on_request=on_request)


def _is_yes(environment: Mapping[str, str], variable: str, worker: str) -> bool:
    value = environment.get(variable, "no")
    if value not in ("yes", "no"):
        raise ConfigError(f"{worker}: invalid {variable} {value!r}: expected yes or no")
    return value == "yes"


def is_number(text: str, low: int, high: int) -> bool:
    return text.isascii() and text.isdigit() and len(text) < 10 and low <= int(text) <= high


class Reset(Enum):
    """How rmd resets the machine when the node cannot continue safely."""

    NONE = "none"
    """Do not reset. Log the reason and kill every worker, so that the peers see the node as dead."""
    WATCHDOG = "watchdog"
    """Kill every worker, so that the watchdog is no longer fed and fires."""
    SYSRQ = "sysrq"
    REBOOT = "reboot"


class Settings(Struct, frozen=True):
    """The contents of rmd.cf and recoverymgrd.conf."""

    reset: Reset = Reset.NONE
    leave_timeout_ms: int = 20 * 60_000
    """The time for crmd to leave before lrmd stops the resources, and again for lrmd before the node is reset."""
    pair_interval_ms: int = 165
    """The interval of the heartbeats between rmd and apphbd."""
    pair_deadline_ms: int = 1_000
    """After this time without a heartbeat, rmd or apphbd kills and replaces the other."""
    recoveries: tuple[RecoveryAction, ...] = ()
    """The recovery scripts of recoverymgrd.conf."""
    stall_timeout_ms: int = STALL_TIMEOUT_MS
    """How long a wait for a disk or for memory, or an operation that lrmd cannot launch, is no failure. 0: never."""

    def __post_init__(self) -> None:
        if self.pair_deadline_ms < 2 * self.pair_interval_ms:
            raise ConfigError(
                f"rmd.cf: pair_deadline_ms {self.pair_deadline_ms} is less than twice pair_interval_ms "
                f"{self.pair_interval_ms}"
            )

    @property
    def pair_warntime_ms(self) -> int:
        """After this time without a heartbeat, apphbd tries to wake rmd, and replaces it if it keeps sleeping."""
        return max(self.pair_deadline_ms // 3, 2 * self.pair_interval_ms)


def read_rmd_cf(text: str, source: str, reset: Reset = Reset.NONE) -> Settings:
    """Parse rmd.cf, with `reset` as the default for that directive. Raises ConfigError with the file and line."""
    values: dict[str, int | Reset] = {"reset": reset}
    for directive in directives(text, source):
        match directive.name:
            case "reset":
                try:
                    values["reset"] = Reset(directive.value)
                except ValueError as error:
                    kinds = ", ".join(kind.value for kind in Reset)
                    raise ConfigError(
                        f"{directive.where}: invalid reset {directive.value!r}: expected one of {kinds}"
                    ) from error
            case "leave_timeout_ms":
                values[directive.name] = milliseconds(directive, 0, 24 * 3_600_000)
            case "stall_timeout_ms":
                values[directive.name] = milliseconds(directive, 0, 3_600_000)
            case "pair_interval_ms":
                values[directive.name] = milliseconds(directive, 10, 60_000)
            case "pair_deadline_ms":
                values[directive.name] = milliseconds(directive, 50, 600_000)
            case name:
                raise ConfigError(f"{directive.where}: unknown directive {name!r}")
    return Settings(**values)  # type: ignore[arg-type]
