# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd, with one call, whether it could start the resources' units. Source: systemctl(1), `show`."""

from __future__ import annotations

import grp
import os
import pwd
import re
import subprocess
from collections.abc import Callable, Collection, Mapping

from msgspec import Struct

from ha.lrm.io.systemd.files import ADDRESS_VARIABLE, bus_address
from ha.root import Root

TIMEOUT_S = 30
_OWN_VIEW = ("RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths")
"""With these settings, the unit's programs see other files than the node does."""
_MADE_FOLDERS = ("RuntimeDirectory", "StateDirectory", "CacheDirectory", "LogsDirectory", "ConfigurationDirectory")
"""systemd creates these at the start, and the working directory may be one of them."""
_PROPERTIES = ",".join((
    "Id", "LoadState", "ExecStartPre", "ExecStart", "EnvironmentFiles", "WorkingDirectory", "DynamicUser", "User",
    "Group", "SupplementaryGroups", *_OWN_VIEW, *_MADE_FOLDERS,
))  # fmt: skip
_NEEDED = re.compile(
    r"(ExecStart(?:Pre)?)=\{ path=(.+?) ; .* ignore_errors=no .*|(EnvironmentFile)s=(.+) \(ignore_errors=no\)"
)


class SystemdError(Exception):
    """systemd cannot be asked."""


class Unit(Struct, frozen=True):
    load_state: str
    needs: dict[str, str] = {}
    """The programs and files without which a start fails, by their setting and a number."""
    users: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()

    def unknown_accounts(self) -> tuple[str, ...]:
        """Return the unit's users and groups that this node lacks, such as "the user shop"."""
        users = (f"the user {name}" for name in self.users if not _exists(name, pwd.getpwnam))
        return (*users, *(f"the group {name}" for name in self.groups if not _exists(name, grp.getgrnam)))


def read_units(root: Root, names: Collection[str], environment: Mapping[str, str]) -> dict[str, Unit]:
    """Return these units by name. All are "not-found" on a node without systemd. Raises SystemdError."""
    try:
        if not names or bus_address(root) is None:
            return dict.fromkeys(names, Unit("not-found"))
        bus = {ADDRESS_VARIABLE: os.environ[ADDRESS_VARIABLE], "SYSTEMCTL_FORCE_BUS": "1"} if _has_own_bus() else {}
        done = subprocess.run(
            ["systemctl", "show", f"--property={_PROPERTIES}", "--", *names], env={**environment, **bus},
            capture_output=True, encoding="utf-8", errors="replace", timeout=TIMEOUT_S, check=False,
        )  # fmt: skip
    except subprocess.TimeoutExpired as error:
        raise SystemdError(f"systemd has not answered within {TIMEOUT_S} s") from error
    except (OSError, ValueError) as error:
        raise SystemdError(f"cannot ask systemd: {error}") from error
    blocks = done.stdout.strip().split("\n\n")
    if done.returncode or len(blocks) != len(names):
        raise SystemdError(f"systemctl has failed: {done.stderr.strip()[:200]}")
    return dict(zip(names, map(unit_from, blocks), strict=True))


def unit_from(properties: str) -> Unit:
    """Return the unit that one block of the output of `systemctl show` describes."""
    lines = properties.splitlines()
    values = dict(line.partition("=")[::2] for line in lines)
    state = values.get("LoadState", "")
    if any(map(values.get, _OWN_VIEW)):
        return Unit(state)
    found = filter(None, map(_NEEDED.fullmatch, lines))
    needs = {f"{each[1] or each[3]} {number}": each[2] or each[4] for number, each in enumerate(found)}
    if values.get("WorkingDirectory", "").startswith("/") and not any(map(values.get, _MADE_FOLDERS)):
        needs["WorkingDirectory 0"] = values["WorkingDirectory"]
    if values.get("DynamicUser") == "yes":
        return Unit(state, needs)
    groups = f"{values.get('Group', '')} {values.get('SupplementaryGroups', '')}"
    return Unit(state, needs, tuple(values.get("User", "").split()), tuple(groups.split()))


def _exists(account: str, look_up: Callable[[str], object]) -> bool:
    """Return True if the name is known. A number needs no entry."""
    try:
        return account.isdecimal() or look_up(account) is not None
    except KeyError:
        return False


def _has_own_bus() -> bool:
    return bool(os.environ.get(ADDRESS_VARIABLE))
