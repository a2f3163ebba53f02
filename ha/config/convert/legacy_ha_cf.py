# SPDX-License-Identifier: GPL-2.0-or-later
"""Rewrites the ha.cf of a cluster without a CRM, line by line, for a cluster with a CRM.

Settings that move into the CIB are commented out and returned. A directive that has no effect here stays, with a
remark.
"""

from __future__ import annotations

from msgspec import Struct

from ha.config.convert.model import ConversionError, Remarks
from ha.heartbeat.model.directives import DIRECTIVES
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse

OLD_KEEPALIVE_MS, OLD_DEADTIME_MS = 1_000, 30_000  # the defaults of Heartbeat 3.0.6
_CRM = ("crm", "pacemaker")
_TO_CIB = ("auto_failback", "nice_failback", "stonith", "stonith_host")
_WITHOUT_NEED = {
    "crm_daemon_dir": "all programs come with this package",
    "crmd_spawns_pengine": "rmd starts the scheduler",
    "hbgenmethod": "the generation is kept in a file",
    "uuidfrom": "the uuid is kept in a file",
    "use_apphbd": "apphbd always watches the workers",
    "memreserve": "memory is locked, not reserved",
    "syslogmsgfmt": "logd formats the lines",
    "conn_logd_time": "the connection to logd is retried immediately",
    "record_config_changes": "changes are always recorded",
    "record_pengine_inputs": "the scheduler's inputs are always saved",
    "enable_config_writes": "the configuration is always written",
}
"""Directives that have no effect and are not needed, each with the reason."""


class StonithDevice(Struct, frozen=True):
    """A fence device from a line `stonith_host HOST PLUGIN PARAMETERS`. `host` may be "*"."""

    host: str
    plugin: str
    values: tuple[str, ...]
    line: int


class HaCfRewrite(Struct, frozen=True):
    """The new text of ha.cf, and the settings that the CIB needs from it. `stickiness` replaces auto_failback."""

    filename: str
    text: str
    nodes: tuple[str, ...]
    cluster: str
    stickiness: str
    stonith: tuple[StonithDevice, ...]
    has_tie_breaker: bool


def rewrite(text: str, filename: str, remarks: Remarks) -> HaCfRewrite:
    """Rewrite ha.cf for a cluster with a CRM. Raises ConversionError, which lists every invalid line."""
    try:
        ha_cf = parse(text, filename)
    except HaCfError as error:
        with_old_times = _with_old_times(text, filename)
        if with_old_times is None:
            raise ConversionError(error.problems) from error
        ha_cf = with_old_times
    devices: list[StonithDevice] = []
    lines: list[str] = []
    for number, line in enumerate(text.rstrip("\n").split("\n"), start=1):
        words = line.split("#", 1)[0].split()
        lines.append(_line(line, words, f"{filename}:{number}", number, devices, remarks))
    lines += _times(text, ha_cf, filename, remarks)
    lines.append("crm respawn")
    stickiness = _stickiness(ha_cf, filename, remarks)
    result, has_tie_breaker = "\n".join(lines) + "\n", ha_cf.tie_breaker is not None
    return HaCfRewrite(filename, result, ha_cf.nodes, ha_cf.cluster, stickiness, tuple(devices), has_tie_breaker)


def _with_old_times(text: str, filename: str) -> HaCf | None:
    """Parse ha.cf with Heartbeat 3.0.6's default timings instead of ours. Return None if it is still invalid."""
    try:
        return parse(text + "\n" + "\n".join(_old_times(text)) + "\n", filename)
    except HaCfError:
        return None


def _old_times(text: str) -> list[str]:
    """Return lines that set 3.0.6's default keepalive and deadtime, where the file does not set them."""
    given = {words[0] for line in text.split("\n") if len(words := line.split("#", 1)[0].split()) > 1}
    defaults = {"keepalive": OLD_KEEPALIVE_MS, "deadtime": OLD_DEADTIME_MS}
    return [] if "profile" in given else [f"{name} {ms}ms" for name, ms in defaults.items() if name not in given]


def _line(line: str, words: list[str], where: str, number: int, devices: list[StonithDevice], remarks: Remarks) -> str:
    name = words[0] if words else ""
    if name in _CRM:
        return f"# {line.strip()}"
    if name in _TO_CIB:
        if name == "stonith_host":
            devices.append(StonithDevice(words[1], words[2] if len(words) > 2 else "", tuple(words[3:]), number))
        elif name == "stonith":
            remarks.lost(where, f"stonith {words[1]}: the device's parameters are in {words[2]}, which was not read",
                         "add a fence device with these parameters to the CIB")  # fmt: skip
        return f"# now in the CIB: {line.strip()}"
    if name in ("respawn", "failfast") and words[-1].rsplit("/", 1)[-1] == "ipfail":
        remarks.lost(
            where,
            "ipfail is not converted: resources no longer move to the node that reaches more ping nodes",
            "clone ocf:pacemaker:ping and add a rule on its attribute to each location",
        )
        return f"# not carried over: {line.strip()}"
    if name and DIRECTIVES[name].acted_on is not True:
        if name in _WITHOUT_NEED:
            remarks.changed(where, f"{name} has no effect: {_WITHOUT_NEED[name]}")
        else:
            remarks.lost(where, f"{name} is accepted but not implemented")
    return line


def _times(text: str, ha_cf: HaCf, filename: str, remarks: Remarks) -> list[str]:
    """Return lines that keep 3.0.6's default timings, which are longer than ours, and add a remark about them."""
    if "profile" in ha_cf.parameters:
        return []
    added = _old_times(text)
    deadtime_ms = OLD_DEADTIME_MS if any(line.startswith("deadtime ") for line in added) else ha_cf.deadtime_ms
    if "initdead" not in ha_cf.parameters:
        initdead_ms = deadtime_ms if deadtime_ms > 10_000 else 12_000 if deadtime_ms < 6_000 else 2 * deadtime_ms
        added.append(f"initdead {initdead_ms}ms")
    if added:
        listed = "; ".join(added)
        remarks.changed(filename, f"added the default timings of Heartbeat 3.0.6: {listed}",
                        "remove them to use the new defaults, which detect a lost node within a second")  # fmt: skip
    return added


def _stickiness(ha_cf: HaCf, filename: str, remarks: Remarks) -> str:
    """Return the resource-stickiness that matches auto_failback: INFINITY for off, 0 for on and legacy."""
    if ha_cf.auto_failback == "legacy":
        remarks.changed(filename, "auto_failback legacy (the default) is converted like `on`: resources fail back")
    return "INFINITY" if ha_cf.auto_failback == "off" else "0"
