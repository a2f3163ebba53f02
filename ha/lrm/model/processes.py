# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the pid file of a resource among its parameters."""

from __future__ import annotations

import re
from collections.abc import Mapping

PID_FILE_PARAMETER = re.compile(r"([a-z0-9]+_)?pid(_?file(_name)?)?", re.IGNORECASE)
"""The names that agents use for their pid file parameter, such as pidfile, pid, pid_file and catalina_pid."""


def pid_file(parameters: Mapping[str, str]) -> str:
    """Return the absolute path of the pid file that the parameters name, or "". `pidfile` wins over other names.

    The parameter may belong to the resource or only to the operation (`op monitor interval=10s pidfile=/run/x.pid`).
    """
    names = [name for name in sorted(parameters) if PID_FILE_PARAMETER.fullmatch(name)]
    names.sort(key=lambda name: name != "pidfile")
    return next((parameters[name] for name in names if parameters[name].startswith("/")), "")
