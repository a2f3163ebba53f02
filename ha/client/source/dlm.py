# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether this node uses DLM, and which programs fence for it. Source: dlm.conf(5)."""

from __future__ import annotations

import re
import shutil
from pathlib import PurePosixPath

from ha.lib.errors import Error
from ha.lib.saved_text import ConfigError
from ha.lib.whole_file import config_text
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import agent_name, primitives
from ha.rmd.io import gateway
from ha.root import Root
from ha.runner.places import SYSTEM_PATH

CONF = "/etc/dlm/dlm.conf"
PID_FILE = "/run/dlm_controld/dlm_controld.pid"
PROGRAM = "ha-dlm-fence"
DEFAULT_PROGRAM = "dlm_stonith"
"""It requests the fencing through Pacemaker's library."""

RISK_OF_DEFAULT = (
    "fences without waiting for the cluster. A lost node may be fenced twice, and two nodes may fence each other"
)
"""What holds for DEFAULT_PROGRAM on a node that serves Pacemaker's sockets."""
_HANG = "when a node is lost, GFS2 and shared LVM hang"


def fence_programs(conf: str) -> list[str]:
    """Return the programs with which DLM fences under this dlm.conf. There is none if its fencing is disabled."""
    if re.search(r"(?m)^enable_fencing=0\b", conf):
        return []
    return re.findall(r"(?m)^(?:fence_all|device[ \t]+\S+)[ \t]+(\S+)", conf) or [DEFAULT_PROGRAM]


def fence_obstacle(root: Root) -> str:
    """Return why a fence program in this node's dlm.conf is unsuitable, or "". Raises ConfigError."""
    for program in fence_programs(config_text(root.path(CONF))):
        if PurePosixPath(program).name == DEFAULT_PROGRAM:
            risk = RISK_OF_DEFAULT if gateway.is_enabled(root) else f"needs Pacemaker: {_HANG}"
            return f"DLM's fence program {DEFAULT_PROGRAM} {risk}"
        if not shutil.which(program, path=SYSTEM_PATH):
            return f"DLM's fence program {program} is not installed: {_HANG}"
    return ""


def fence_fault(root: Root) -> Error | None:
    """Return why this node must not begin to run DLM. A file that this user may not read refuses nothing."""
    try:
        obstacle = fence_obstacle(root)
    except ConfigError as failure:
        if isinstance(failure.__cause__, PermissionError):
            return None
        obstacle = str(failure)
    return Error(obstacle, f"on every node, write `fence_all {own_program()}` into {CONF}") if obstacle else None


def own_program() -> str:
    """Return the path of ha-dlm-fence."""
    return shutil.which(PROGRAM, path=SYSTEM_PATH) or f"/usr/sbin/{PROGRAM}"


def dlm_resources(cluster: Cluster) -> list[Resource]:
    """Return the instances of the agent that runs DLM's daemon."""
    return [each for each in primitives(cluster.resources) if agent_name(each).endswith(":controld")]
