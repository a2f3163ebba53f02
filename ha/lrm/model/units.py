# SPDX-License-Identifier: GPL-2.0-or-later
"""systemd units as resources: their names, their states, their drop-in file and their metadata.

Sources: org.freedesktop.systemd1(5) and systemd.unit(5); Pacemaker 2.1.5's executor for the drop-in, exit codes and
timeouts.
"""

from __future__ import annotations

import re

from ha.lrm.model.metadata import document

UNIT_CLASSES = ("systemd", "service")
SUFFIXES = (".service", ".socket", ".mount", ".timer", ".path", ".target", ".device", ".swap", ".slice", ".scope")
LISTED_SUFFIXES = (".service", ".socket", ".mount", ".timer", ".path")
UNIT_DIRECTORIES = (
    "/etc/systemd/system",
    "/run/systemd/system",
    "/run/systemd/transient",
    "/run/systemd/generator.early",
    "/run/systemd/generator",
    "/run/systemd/generator.late",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
)
UNIT_NAME = re.compile(r"[A-Za-z0-9:_.\\@-]{1,240}")

RUNNING_STATES = frozenset({"active", "reloading", "refreshing"})
STOPPED_STATES = frozenset({"inactive", "failed"})
PASSING_STATES = frozenset({"activating", "deactivating", "maintenance"})
"""The states of a unit in transition. An operation waits until the unit has left them."""

DROP_IN_NAME = "zz-heartbeat.conf"
"""systemd applies drop-ins in the order of their names, and this one must follow override.conf of `systemctl edit`."""
OLD_DROP_IN_NAME = "50-heartbeat.conf"
"""Release 0.1.0 wrote this one. It is still there for units that kept running through the upgrade."""
PACEMAKER_DROP_IN_NAME = "50-pacemaker.conf"
"""Pacemaker's drop-in. Our ordering before pacemaker.service has this name too: after a move back, Pacemaker removes
only this file before it stops the unit, and that ordering in any other file would deadlock its shutdown."""
NODE_UNITS = ("heartbeat.service", "pacemaker.service")
"""The units that run a cluster node: the second after `ha commands switch`."""


def unit_name(agent_type: str) -> str:
    """Return the unit's full name, adding ".service" if it has no suffix. Raises ValueError for an invalid name."""
    if not UNIT_NAME.fullmatch(agent_type) or agent_type.startswith("."):
        raise ValueError(f"invalid systemd unit name {agent_type!r}")
    return agent_type if agent_type.endswith(SUFFIXES) else f"{agent_type}.service"


def unit_path(unit: str) -> str:
    """Return the D-Bus path of a unit. systemd loads the unit when that is used. Source: sd_bus_path_encode(3)."""
    return "/org/freedesktop/systemd1/unit/" + re.sub("^[0-9]|[^A-Za-z0-9]", lambda x: f"_{ord(x[0]):02x}", unit)


def resource_name(unit: str) -> str:
    """Return the unit's name as a resource type, which omits the suffix ".service"."""
    return unit.removesuffix(".service")


def ordering_drop_ins(unit: str) -> dict[str, str]:
    """Return the drop-ins, by file name, that keep systemd from stopping the unit at shutdown before the cluster does.

    A unit that the cluster only found running gets no more than these, because it may be unmanaged.
    """
    header = f"# Written by Heartbeat while it manages {unit}; removed when it stops the unit.\n[Unit]\n"
    names = (DROP_IN_NAME, PACEMAKER_DROP_IN_NAME)
    return {name: f"{header}Before={node_unit}\n" for name, node_unit in zip(names, NODE_UNITS, strict=True)}


def drop_ins(unit: str) -> dict[str, str]:
    """Return the drop-ins of a unit that the cluster starts. They also keep systemd from restarting it."""
    texts = ordering_drop_ins(unit)
    texts[DROP_IN_NAME] += f"Description=Cluster Controlled {unit}\n"
    if unit.endswith(".service"):
        texts[DROP_IN_NAME] += "\n[Service]\nRestart=no\nRestartForceExitStatus=\n"
    return texts


def unit_metadata(agent_type: str) -> str:
    unit = unit_name(agent_type)
    actions = (
        '<action name="start" timeout="100s"/><action name="stop" timeout="100s"/>'
        '<action name="status" timeout="100s"/><action name="monitor" timeout="100s" interval="60s"/>'
    )
    return document(
        agent_type, f"systemd unit file for {unit}", f"The unit {unit}, managed through systemd.", parameters="",
        actions=actions,
    )  # fmt: skip
