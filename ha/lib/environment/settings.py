# SPDX-License-Identifier: GPL-2.0-or-later
"""The PCMK_ settings that crmd and connectd honour.

These workers run as hacluster, and the files may be readable only by root. So rmd reads the settings, none of which is
a secret, and leaves them in its environment for the workers to inherit.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from ha.lib.environment.files import read_environment
from ha.root import Root

START_STATE = "PCMK_node_start_state"
KEY_LOCATION = "PCMK_authkey_location"
TLS_PRIORITIES = "PCMK_tls_priorities"
ACTION_LIMIT = "PCMK_node_action_limit"

_FROM_FILES = "HA_FROM_FILES_"
"""The prefix under which rmd passes a setting. A variable of the plain name, as from a stanza, overrides it."""
_STATE_AT_START = "HA_STATE_AT_START"


def pass_to_workers(root: Root, *, is_node_start: bool) -> None:
    """Put the settings into rmd's environment. rmd calls this at its start, at a reload and at a takeover.

    The start state is fixed when the node starts. So no reload applies it, not even the upgrade from a release that
    did not know the setting.
    """
    variables = read_environment(root).variables
    for name in (KEY_LOCATION, TLS_PRIORITIES, ACTION_LIMIT):
        os.environ[_FROM_FILES + name] = value_of(variables, name)
    if is_node_start:
        chosen = os.environ.get(START_STATE) or value_of(variables, START_STATE)
        os.environ[_STATE_AT_START] = "standby" if os.path.exists(standby_marker(root)) else chosen


def standby_marker(root: Root) -> Path:
    """Return the file that makes a new node start in standby, whatever its setting is, while it is being tested."""
    return root.state_dir / "start-in-standby"


def state_at_start() -> str:
    """Return, in a worker, the value that PCMK_node_start_state had when the node started, or ""."""
    return os.environ.get(_STATE_AT_START, "")


def setting(root: Root, name: str) -> str:
    """Return the value of a setting other than START_STATE for this worker or command, or "" if it is not set."""
    value = os.environ.get(name) or os.environ.get(_FROM_FILES + name)
    return value_of(read_environment(root).variables, name) if value is None else value


def value_of(variables: Mapping[str, str], name: str) -> str:
    """Return the value of a PCMK_ setting, or "". As in Pacemaker, its name may also begin with HA_."""
    return variables.get(name, variables.get(name.replace("PCMK_", "HA_", 1), ""))
