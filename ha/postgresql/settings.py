# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether the settings that are in effect on a server protect acknowledged writes, as pure functions.

Others configure the server too, so a file that the agent has written proves nothing. The settings that never change
are on the server's command line, which no file overrides. Those that change with its role must come from the role file.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from ha.lib.errors import Error

SOURCE, CONFIRMERS = "primary_conninfo", "synchronous_standby_names"
TRUE = ("on", "true", "yes", "1")
SAFE_VALUES = {"synchronous_commit": (*TRUE, "remote_apply"), "fsync": TRUE}
RECOVERY_TARGETS = tuple(f"recovery_target{kind}" for kind in ("", "_lsn", "_name", "_time", "_xid"))
INCLUDE = "end postgresql.conf with the line include_dir = 'conf.d'"
RESTART = "restart the resource"
"""A reload would not restore listen_addresses and the other settings of that folder."""


class Setting(NamedTuple):
    name: str
    value: str
    origin: str
    """The file that sets it, or else a word such as "default". For a role or a database, the start of its ALTER."""

    @property
    def is_unsafe(self) -> bool:
        return self.name in SAFE_VALUES and self.value.lower() not in SAFE_VALUES[self.name]


def forced_settings(synchronous_commit: str) -> dict[str, str]:
    """Return settings for the server's command line. A configured value that is stricter than `on` stays.

    A restore leaves its target in the files. That has no effect on a primary, but would end the replay of a replica.
    """
    return {
        "synchronous_commit": "remote_apply" if synchronous_commit == "remote_apply" else "on",
        "fsync": "on",
        "hot_standby": "on",
        "recovery_target_timeline": "latest",
        **dict.fromkeys(RECOVERY_TARGETS, ""),
    }


def waits_for_replica(value: str, replicas: Iterable[str]) -> bool:
    """Return True if, with this synchronous_standby_names, a commit needs a confirmation that only they can give."""
    if match := re.fullmatch(r"\s*(?:any|first)?\s*\d+\s*\((.*)\)\s*", value, re.IGNORECASE):
        value = match[1]
    names = {name.strip().strip('"').lower() for name in value.split(",")}
    return names <= {name.lower() for name in replicas}


class Settings(NamedTuple):
    """What a server has reported. Each method returns the first problem of its kind, or None."""

    role_file: Path
    in_effect: Mapping[str, Setting]
    of_roles: tuple[Setting, ...] = ()
    """The values of synchronous_commit for single roles and databases."""

    def uncontrolled(self, *names: str) -> Error | None:
        """Find a setting that the agent cannot change, because it does not come from the role file."""
        for name in names:
            origin = self.in_effect[name].origin
            if origin == "default":
                return Error(f"the server does not read conf.d/{self.role_file.name}", f"{INCLUDE}, and {RESTART}")
            if origin != str(self.role_file):
                text = f"the agent cannot control the replication, because {name} is also set in {origin}"
                return Error(text, _removal(self.in_effect[name]))
        return None

    def unsafe_value(self) -> Error | None:
        """Find a weak synchronous_commit or fsync, which a server can have if this agent has not started it."""
        for each in self.in_effect.values():
            if each.is_unsafe:
                return Error(f"{each.name} is {each.value} in {each.origin}", _removal(each))
        return None

    def obstacle_to_promotion(self) -> Error | None:
        return self.uncontrolled(SOURCE, CONFIRMERS) or self.unsafe_value() or self._recovery_target()

    def _recovery_target(self) -> Error | None:
        """Find a target that would end the replay, which a server can have if this agent has not started it."""
        for each in self.in_effect.values():
            if each.name in RECOVERY_TARGETS and each.value:
                return Error(f"{each.name} is set in {each.origin}", RESTART)
        return None

    def danger_to_commits(self, replicas: Iterable[str], *, is_sole_copy: bool) -> Error | None:
        """Find why a primary acknowledges writes that a failover may lose, if the role file cannot correct that."""
        if is_sole_copy or waits_for_replica(self.in_effect[CONFIRMERS].value, replicas):
            return self.unsafe_value()
        return self.uncontrolled(CONFIRMERS) or self.unsafe_value()

    def warning(self) -> Error | None:
        """Find a role or a database with a weak synchronous_commit.

        That must not stop a primary, because it is part of the data: all servers have it, and only a primary can
        remove it.
        """
        for each in self.of_roles:
            if each.is_unsafe:
                text = f"a failover can lose the writes of {each.origin}, whose {each.name} is {each.value}"
                return Error(text, f"run ALTER {each.origin} RESET {each.name}")
        return None


def _removal(setting: Setting) -> str:
    if setting.origin.endswith("/postgresql.auto.conf"):
        return f"remove it there, as with ALTER SYSTEM RESET {setting.name}, and reload the server"
    return "remove it there, and reload the server"
