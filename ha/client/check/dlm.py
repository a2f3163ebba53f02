# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that this node's DLM can have a lost node fenced. Source: dlm_controld(8)."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import PurePosixPath

from ha.client.problems import Problem, warning
from ha.client.source.dlm import (
    CONF,
    DEFAULT_PROGRAM,
    PID_FILE,
    RISK_OF_DEFAULT,
    dlm_resources,
    fence_programs,
    own_program,
)
from ha.lib.saved_text import ConfigError
from ha.lib.whole_file import config_text
from ha.pe.model.cluster import Cluster, Resource
from ha.rmd.io import gateway
from ha.root import Root
from ha.runner.places import SYSTEM_PATH

_DAEMON = "dlm_controld"
_HANG = "when a node is lost, GFS2 and shared LVM hang"
_FENCING_OPTIONS = re.compile(r"(?:^|\s)(?:(?:-f|--enable_fencing)[\s=]*0|--fence_all)\b")
"""With these, the daemon's command line overrides dlm.conf."""


def dlm_findings(root: Root, cluster: Cluster) -> Iterator[Problem]:
    """Yield a warning if this node uses DLM, as a resource or outside the cluster, with an unusable fence program."""
    resources = [each for each in dlm_resources(cluster) if not each.removed]
    if not (resources or os.path.exists(root.path(PID_FILE))) or any(map(_has_fencing_options, resources)):
        return
    node = root.node_name()
    subjects = [resources[0].xml_id if resources else _DAEMON, node]
    try:
        programs = fence_programs(config_text(root.path(CONF)))
    except ConfigError as failure:
        if os.geteuid() == 0 or not isinstance(failure.__cause__, PermissionError):
            yield warning("dlm", subjects, str(failure), "correct the file, which names DLM's fence program")
        return
    if obstacle := next(filter(None, (_obstacle(root, program) for program in programs)), ""):
        text = f"DLM's fence program {obstacle}"
        restart = "put the node into standby and back" if resources else f"restart {_DAEMON}"
        remedy = f"on {node}, write `fence_all {own_program()}` into {CONF}. Then {restart}"
        yield warning("dlm", subjects, text, remedy)


def _has_fencing_options(resource: Resource) -> bool:
    arguments = resource.xml.iterfind("instance_attributes/nvpair[@name='args']")
    return any(_FENCING_OPTIONS.search(each.get("value", "")) for each in arguments)


def _obstacle(root: Root, program: str) -> str:
    """Return the program with the reason why it is unsuitable and the consequence, or ""."""
    if PurePosixPath(program).name == DEFAULT_PROGRAM:
        return f"{DEFAULT_PROGRAM} {RISK_OF_DEFAULT if gateway.is_enabled(root) else f'needs Pacemaker: {_HANG}'}"
    return "" if shutil.which(program, path=SYSTEM_PATH) else f"{program} is not installed: {_HANG}"
