# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd whether it could start the resources' units. Source: systemctl(1), `show`."""

from __future__ import annotations

import grp
import os
import pwd
import re
import subprocess
import time
from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ha.drill.model import is_below
from ha.drill.starts import Span
from ha.lrm.io.system_bus_address import ADDRESS_VARIABLE, bus_address
from ha.lrm.model.unit_parts import CONSISTS_OF, TRIGGERS, part_relations, parts_of
from ha.root import Root

TIMEOUT_S = 30
FILE_CLOCK_LAG_MS = 20
"""The time stamps of files lag behind the clock, and systemd notes a start after its fork."""
_OWN_ROOT = ("RootDirectory", "RootImage")
"""With these settings, the unit's programs see other files than the node does."""
_BINDS = ("BindPaths", "BindReadOnlyPaths")
_MADE_FOLDERS = ("RuntimeDirectory", "StateDirectory", "CacheDirectory", "LogsDirectory", "ConfigurationDirectory")
"""systemd creates these at the start, and the working directory may be one of them."""
_REQUIREMENTS = ("Requires", "Requisite", "BindsTo")
_GENERATED = ("/run/systemd/system", "/run/systemd/transient", "/run/systemd/generator", "/run/systemd/generator.late")
"""The folders of the files that systemd and lrmd write."""
_START_TIMES = ("InactiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic")
_PROPERTIES = ",".join((
    "Id", "LoadState", "ActiveState", "ConditionResult", "ConditionTimestampMonotonic", *_START_TIMES,
    "ExecStartPre", "ExecStart", "EnvironmentFiles", "WorkingDirectory", *_OWN_ROOT, *_BINDS, *_MADE_FOLDERS,
    "DynamicUser", "User", "Group", "SupplementaryGroups",
    "FragmentPath", "SourcePath", "DropInPaths", "Wants", TRIGGERS, CONSISTS_OF, *_REQUIREMENTS,
))  # fmt: skip
_NEEDED = re.compile(
    r"(ExecStart(?:Pre)?)=\{ path=(.+?) ; .* ignore_errors=no .*|(EnvironmentFile)s=(.+) \(ignore_errors=no\)"
)
_COMMAND = re.compile(r"(ExecStart(?:Pre)?)=\{ path=(.+?) ; argv\[\]=(.*?) ; ignore_errors=.*")
_ENVIRONMENT_FILE = re.compile(r"EnvironmentFiles=(.+) \(ignore_errors=\w+\)")
_CONDITION = re.compile(r"(?m)^[ \t]*(Condition|Assert)(\w+)[ \t]*=[ \t]*(.*?)\s*?$")
_TESTS_OF_EXISTENCE = ("PathExists", "PathIsDirectory", "DirectoryNotEmpty", "FileNotEmpty", "FileIsExecutable")


class SystemdError(Exception):
    """systemd cannot be asked."""


class Unit(Struct, frozen=True):
    load_state: str
    needs: dict[str, str] = {}
    """The programs and files without which a start fails, by their setting and a number."""
    users: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    name: str = ""
    """Its main name, which its control group has."""
    commands: tuple[tuple[str, ...], ...] = ()
    """The program and the arguments of each ExecStart."""
    preparations: tuple[tuple[str, ...], ...] = ()
    """The same of each ExecStartPre."""
    files: tuple[str, ...] = ()
    """The unit's file or init script, and its drop-ins."""
    environment_files: tuple[str, ...] = ()
    required: tuple[str, ...] = ()
    mount_units: tuple[str, ...] = ()
    unusable: dict[str, str] = {}
    """The LoadState of each of `required` that cannot be started."""
    conditions: tuple[str, ...] = ()
    """The paths without which systemd skips its start."""
    related: tuple[str, ...] = ()
    """The units that may be its parts (`ha.lrm.model.unit_parts`)."""
    started: tuple[str, ...] = ()
    """The units that it triggers, wants or requires."""
    is_stopped: bool = False
    """It is not active, and that is not for an unmet condition."""
    start: Span | None = None
    """Its latest start, whoever has requested it."""

    def unknown_accounts(self) -> tuple[str, ...]:
        """Return the unit's users and groups that this node lacks, such as "the user shop"."""
        users = (f"the user {name}" for name in self.users if not _exists(name, pwd.getpwnam))
        return (*users, *(f"the group {name}" for name in self.groups if not _exists(name, grp.getgrnam)))


def read_units(root: Root, names: Collection[str], environment: Mapping[str, str]) -> dict[str, Unit]:
    """Return these units by name, each with what its parts need. Raises SystemdError.

    All are "not-found" on a node without systemd.
    """
    known = _show(root, names, environment)
    taken = {*names, *(each.name for each in known.values())}
    while True:
        parts = {name: parts_of(name, partial(_started_parts, known), taken) for name in names}
        if not (unread := sorted({part for each in parts.values() for part in each} - known.keys())):
            break
        known |= _show(root, unread, environment)
    units = {name: _with_parts(known[name], {part: known[part] for part in parts[name]}) for name in names}
    # Devices and slices need no file, and a device may appear with a predecessor.
    required = {name for each in units.values() for name in each.required if not name.endswith((".device", ".slice"))}
    known |= _show(root, sorted(required - known.keys()), environment)
    unusable = {name: known[name].load_state for name in required if known[name].load_state != "loaded"}
    return {
        name: replace(unit, unusable={each: unusable[each] for each in unit.required if each in unusable})
        for name, unit in units.items()
    }


def _started_parts(known: Mapping[str, Unit], name: str) -> list[str]:
    """Return the parts that the unit starts. What any other needs cannot keep the resource from working."""
    return [each for each in known[name].related if each in known[name].started] if name in known else []


def _with_parts(unit: Unit, parts: Mapping[str, Unit]) -> Unit:
    """Add the files, accounts and units that the parts need. A part's unmet condition is no failure of the start."""
    unit = _with_conditions(unit)
    for name, part in parts.items():
        unit = replace(
            unit,
            needs=unit.needs | {f"{key} {name}": path for key, path in part.needs.items()},
            users=tuple(dict.fromkeys((*unit.users, *part.users))),
            groups=tuple(dict.fromkeys((*unit.groups, *part.groups))),
            commands=(*unit.commands, *part.commands),
            files=tuple(dict.fromkeys((*unit.files, *part.files))),
            environment_files=(*unit.environment_files, *part.environment_files),
            required=tuple(dict.fromkeys((*unit.required, name, *part.required))),
            mount_units=(*unit.mount_units, *part.mount_units),
        )
    return unit


def _with_conditions(unit: Unit) -> Unit:
    """Add the paths that the unit's files make a condition of its start. `systemctl show` does not print those."""
    try:
        paths = condition_paths("\n".join(Path(each).read_text(errors="replace") for each in unit.files))
    except OSError:  # a file has been removed since systemd loaded it, and the comparison reports that
        return unit
    needs = {f"Condition {number}": path for number, path in enumerate(paths)}
    return replace(unit, needs=unit.needs | needs, conditions=paths)


def condition_paths(text: str) -> tuple[str, ...]:
    """Return the paths that must exist. An empty assignment removes all earlier ones of its kind."""
    found: dict[str, list[str]] = {"Condition": [], "Assert": []}
    for kind, test, value in _CONDITION.findall(text):
        if not value:
            found[kind].clear()
        elif test in _TESTS_OF_EXISTENCE and value.startswith("/") and "%" not in value:
            found[kind].append(value)
    return (*found["Condition"], *found["Assert"])


def _show(root: Root, names: Collection[str], environment: Mapping[str, str]) -> dict[str, Unit]:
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
    unit = _with_files_and_requirements(Unit(values.get("LoadState", ""), name=values.get("Id", "")), values)
    is_skipped = values.get("ConditionResult") == "no" and values.get("ConditionTimestampMonotonic", "0") != "0"
    is_stopped = values.get("ActiveState") in ("inactive", "failed") and not is_skipped
    unit = replace(unit, start=_latest_start(values), is_stopped=is_stopped)
    if any(map(values.get, _OWN_ROOT)):
        return unit
    found = filter(None, map(_NEEDED.fullmatch, lines))
    needs = {f"{each[1] or each[3]} {number}": each[2] or each[4] for number, each in enumerate(found)}
    if values.get("WorkingDirectory", "").startswith("/") and not any(map(values.get, _MADE_FOLDERS)):
        needs["WorkingDirectory 0"] = values["WorkingDirectory"]
    binds = (each.lstrip("-").split(":") for name in _BINDS for each in values.get(name, "").split())
    replaced = [target for source, target, *_ in ((*each, each[0]) for each in binds) if target != source]
    needs = {key: path for key, path in needs.items() if not is_below(path, replaced)}
    calls = [(each[1], (each[2], *each[3].split()[1:])) for each in filter(None, map(_COMMAND.fullmatch, lines))]
    commands = tuple(words for setting, words in calls if setting == "ExecStart")
    preparations = tuple(words for setting, words in calls if setting == "ExecStartPre")
    environment_files = tuple(each[1] for each in filter(None, map(_ENVIRONMENT_FILE.fullmatch, lines)))
    unit = replace(unit, needs=needs, commands=commands, preparations=preparations, environment_files=environment_files)
    if values.get("DynamicUser") == "yes":
        return unit
    groups = f"{values.get('Group', '')} {values.get('SupplementaryGroups', '')}"
    return replace(unit, users=tuple(values.get("User", "").split()), groups=tuple(groups.split()))


def _latest_start(values: Mapping[str, str]) -> Span | None:
    began_ms, ended_ms = (int(values.get(name) or 0) // 1000 for name in _START_TIMES)
    boot_ms = int((time.time() - time.monotonic()) * 1000)
    return (boot_ms + began_ms - FILE_CLOCK_LAG_MS, boot_ms + ended_ms) if 0 < began_ms <= ended_ms else None


def _with_files_and_requirements(unit: Unit, values: Mapping[str, str]) -> Unit:
    def words(*properties: str) -> list[str]:
        """Return the words of lists. systemctl quotes a name with a backslash as a shell would need it."""
        found = (word for name in properties for word in values.get(name, "").split())
        return [word.strip('"').replace("\\\\", "\\") for word in found]

    files = [each for each in words("FragmentPath", "SourcePath", "DropInPaths") if not is_below(each, _GENERATED)]
    return replace(
        unit,
        # fstab is the source of a mount unit, and the drop-ins in service.d belong to all services.
        files=tuple(each for each in files if os.path.basename(each) != "fstab" and "/service.d/" not in each),
        related=tuple(words(*part_relations(unit.name))),
        started=tuple(words(TRIGGERS, "Wants", *_REQUIREMENTS)),
        required=tuple(words(*_REQUIREMENTS)),
        mount_units=tuple(each for each in words(*_REQUIREMENTS, "Wants") if each.endswith(".mount")),
    )


def _exists(account: str, look_up: Callable[[str], object]) -> bool:
    """Return True if the name is known. A number needs no entry."""
    try:
        return account.isdecimal() or look_up(account) is not None
    except KeyError:
        return False


def _has_own_bus() -> bool:
    return bool(os.environ.get(ADDRESS_VARIABLE))
