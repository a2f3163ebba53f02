# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that libvirt-guests.service does not stop the cluster's virtual machines at a reboot, before they can move.

Source: libvirt-guests(8), and the unit and script of libvirt 9.0.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator, Mapping

from ha.client.problems import Problem, warning
from ha.lib.environment.files import read_file
from ha.lib.saved_text import ConfigError
from ha.lrm.model.units import RUNNING_STATES
from ha.pe.model.cluster import Cluster
from ha.pe.possible_nodes import possible_nodes
from ha.pe.view import primitives
from ha.root import Root

UNIT = "libvirt-guests.service"
SETTINGS_FILES = DEFAULT, SYSCONFIG = ("/etc/default/libvirt-guests", "/etc/sysconfig/libvirt-guests")
TIMEOUT_S = 10
_PROPERTIES = "ActiveState,UnitFileState,ExecStop,Before,DropInPaths"
_BACKING_FILE = "instance_attributes/nvpair[@name='backingfile']"
_STOPS_AFTER_THE_CLUSTER = frozenset({"heartbeat.service", "pacemaker.service", "resource-agents-deps.target"})
"""A unit that is ordered before one of these is stopped when the guests have left."""


def libvirt_guests_findings(root: Root, cluster: Cluster) -> Iterator[Problem]:
    """Yield a warning if the unit would stop a guest that could move from this node to another."""
    guests = [each for each in primitives(cluster.resources) if each.agent[0] == "VirtualDomain" and not each.removed]
    node = cluster.node(root.node_name()) if guests else None
    if node is None:
        return
    possible = possible_nodes(cluster)
    guests = [each for each in guests if possible[each.xml_id] > {node.name}]
    # The agent defines a guest only if it has a backing file. The others are transient.
    has_persistent = any(each.xml.find(_BACKING_FILE) is not None for each in guests)
    try:
        if guests and (file := harmful_settings(root, ask_systemd(root), has_persistent=has_persistent)):
            text = f"at a reboot of this node, {UNIT} stops the virtual machines before the cluster can move them"
            remedy = f"do not stop that unit, which stops them too. Run on this node: echo URIS= >>{file}"
            yield warning("guests-stopped-early", [node.name], text, remedy)
    except (OSError, subprocess.SubprocessError, ConfigError) as failure:
        text = f"it is unknown whether {UNIT} stops the virtual machines at a reboot: {failure}"
        yield warning("guests-unchecked", [node.name], text, "run as root: ha config check")


def harmful_settings(root: Root, unit: Mapping[str, str], *, has_persistent: bool) -> str:
    """Return the unit's settings file if a unit with these properties stops guests early, and otherwise "".

    An active unit does so even if it is disabled. A masked one has no stop command. Raises OSError and ConfigError.
    """
    is_in_use = unit.get("ActiveState") in RUNNING_STATES or unit.get("UnitFileState") == "enabled"
    program = re.search(r"path=(\S+)", unit.get("ExecStop", ""))
    if not is_in_use or program is None or not _STOPS_AFTER_THE_CLUSTER.isdisjoint(unit.get("Before", "").split()):
        return ""
    if unit.get("DropInPaths") and "libvirt-guests" not in unit["ExecStop"]:
        return ""  # the operator has replaced the stop command
    # The script's settings file and its defaults differ between distributions.
    script = root.path(program[1]).read_bytes() if program[1].startswith("/") else b""
    file = SYSCONFIG if b"sysconfig/libvirt-guests" in script else DEFAULT
    settings = {each.name: each.value for each in read_file(root.path(file)).assignments}
    if not settings.get("URIS", "default").strip():
        return ""
    default = re.search(rb"^ON_SHUTDOWN=\W?(\w+)", script, re.MULTILINE)
    only_suspends = settings.get("ON_SHUTDOWN", default[1].decode() if default else "") == "suspend"
    return "" if only_suspends and not has_persistent else file  # it cannot suspend a transient guest


def ask_systemd(root: Root) -> dict[str, str]:
    """Return the unit's properties, or none without systemd. Raises OSError and SubprocessError.

    A node with its own root directory does not reboot with the machine, so the machine's units do not count for it.
    """
    if root.prefix or not root.path("/run/systemd/system").is_dir():
        return {}
    command = ["systemctl", "show", f"--property={_PROPERTIES}", UNIT]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=TIMEOUT_S, check=True)
    return dict(line.partition("=")[::2] for line in done.stdout.splitlines())
