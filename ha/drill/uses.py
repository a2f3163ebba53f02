# SPDX-License-Identifier: GPL-2.0-or-later
"""Learns from the services that run on this node what they use.

Of a file, only the path is reported. A word in a command line or in a configuration file is reported only if a file
with that name exists, so it is no secret.
"""

from __future__ import annotations

import contextlib
import glob
import grp
import os
import pwd
import re
import stat
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import NamedTuple, TypeVar

from msgspec.structs import replace

from ha.drill import ports, settings
from ha.drill.file_systems import FileSystems, Silent, open_without_waiting
from ha.drill.model import Listener, Subject, Use, is_below
from ha.drill.packages import PackageError, Packages
from ha.drill.places import birth_ms, real_mount
from ha.drill.processes import Member, members_by_service, memory_kib
from ha.drill.starts import Starts
from ha.drill.units import Unit
from ha.lib.proc import as_text
from ha.lrm.model.units import UNIT_NAME

MAX_FILES = 500
MAX_FILE_BYTES = 1024 * 1024
MAX_OWNED_ENTRIES = 500
"""How many entries at the top of a mounted file system are searched for the service's ids."""
FOUNDING_MS = 10_000
"""A process that begins later than this after the first one works for a client, and its command line does not count."""
DYNAMIC_IDS = range(61_184, 65_520)
"""systemd chooses one of these at each start of a unit with DynamicUser=yes."""
_VOLATILE = ("/run", "/var/run", "/tmp", "/var/tmp", "/dev", "/proc", "/sys")
_DATA = ("/var",)
_OUTPUTS = (".pid", ".log", ".lock", ".out", ".state", ".db", ".sqlite", ".sqlite3")
_SEPARATORS = re.compile(r"[=:,;'\"()]")

T = TypeVar("T")


class Service(NamedTuple):
    subject: Subject
    unit: Unit | None
    starts: Starts


def read_uses(services: Mapping[str, Service], file_systems: FileSystems, packages: Packages) -> dict[str, Use]:
    """Return the use of each service that has processes or a unit."""
    if not services:
        return {}
    everyone, sockets = members_by_service(), ports.listeners()
    of_systemd = Member(1, "", 0).sockets()  # with socket activation, it has them open on every node
    searches, uses = {}, {}
    for name, service in services.items():
        unit = service.unit if service.unit and service.unit.load_state == "loaded" else None
        if (members := everyone.get(unit.name if unit else name, [])) or unit:
            searches[name] = _Search(service._replace(unit=unit), members, file_systems)
            uses[name] = _of_processes(searches[name], members, sockets, of_systemd)
    try:
        owners = packages.owners({path for each in searches.values() for path in each.own_files})
        marked, gap = packages.configuration_files({x for x in owners.values() if not settings.is_general(x)}), ""
    except PackageError as error:
        owners, marked, gap = {}, {}, str(error)
    return {name: each.completed(uses[name], owners, marked, gap) for name, each in searches.items()}


def _of_processes(
    search: _Search, members: Sequence[Member], sockets: Mapping[int, Listener], of_systemd: set[int]
) -> Use:
    ids = {each for each in map(Member.ids, members) if each is not None}
    users, groups = _names({uid for uid, _ in ids}, pwd.getpwuid), _names({gid for _, gid in ids}, grp.getgrgid)
    inodes = {inode for each in members for inode in each.sockets()}
    own = {sockets[inode] for inode in (inodes - of_systemd) & sockets.keys()}
    taken = {(each.protocol, each.port) for each in own}
    others = {each for each in sockets.values() if (each.protocol, each.port) in taken} - own
    return Use(
        accounts=(*(f"user {name}" for name in users.values()), *(f"group {name}" for name in groups.values())),
        owners=search.owners(users, groups),
        user=next(iter(users.values()), "") if len({uid for uid, _ in ids}) == 1 else "",
        listeners=tuple(sorted(own, key=repr)),
        neighbours=tuple(sorted(others, key=repr)),
        memory_kib=memory_kib(members),
    )


def _names(ids: Collection[int], look_up: Callable[[int], pwd.struct_passwd | grp.struct_group]) -> dict[int, str]:
    """Return the name of each id that has a lasting one, except root."""
    names = {}
    for number in sorted(each for each in ids if each and each not in DYNAMIC_IDS):
        try:
            names[number] = as_text(look_up(number)[0])
        except KeyError:  # the service has the number from its configuration
            continue
    return names


class _Search:
    """The search for the files of one service."""

    def __init__(self, service: Service, members: Sequence[Member], file_systems: FileSystems) -> None:
        self._unit, self._file_systems = service.unit or Unit(""), file_systems
        self._mounts, self._is_ocf = service.subject.mounts, service.subject.resource.agent_class == "ocf"
        self._skipped = (*_VOLATILE, *service.subject.mounts, *map(real_mount, service.subject.mounts))
        # A command such as mkdir may create what it names only if that is missing.
        preparing = (x[1:] for x in self._unit.preparations if settings.is_general(os.path.basename(x[0])))
        self._prepared = {path for words in preparing for path in _paths_in(words, "/")}
        self._began_ms = members[0].began_ms if members else None
        self._starts = service.starts if self._began_ms is None else service.starts.with_process(self._began_ms)
        self._uids = {ids[0] for ids in map(Member.ids, members[:1]) if ids} - {0}
        self._statuses: dict[str, os.stat_result | None] = {}
        self._gap = ""
        founders = [each for each in members if each.began_ms - members[0].began_ms <= FOUNDING_MS]
        commands = [(each.command(), each.folder()) for each in founders]
        commands += [(each, self._unit.needs.get("WorkingDirectory 0", "/")) for each in self._unit.commands]
        programs = (words[0] for words, _ in commands if words and not settings.is_general(os.path.basename(words[0])))
        self._programs = self._files(programs)
        self._arguments = list(dict.fromkeys(x for words, folder in commands for x in _paths_in(words[1:], folder)))
        self._inputs = [each for each in self._files(self._arguments) if self._is_input(each)]
        modules = self._files(each for words, folder in commands for each in _python_modules(words, folder))
        self.own_files = [*self._programs, *self._inputs, *modules, *self._files(self._unit.files)]
        """The files whose packages are the service's."""

    def completed(self, use: Use, owners: Mapping[str, str], marked: Mapping[str, list[str]], gap: str) -> Use:
        """Return the use with files and packages, given the files' packages and the packages' configuration files."""
        packages = sorted({owners[x] for x in self.own_files if x in owners and not settings.is_general(owners[x])})
        compared = [each for each in self.own_files if is_below(each, ["/etc"]) or (each not in owners and not gap)]
        # A program that each node has compiled for itself is not the same file.
        compared = [x for x in compared if x not in self._programs or settings.is_text(self._content(x))]
        found = {path: self._content(path) for path in (*compared, *self._configuration(packages, marked))}
        contents = {path: text for path, text in found.items() if settings.is_text(text) or path in compared}
        keys = [path for path, text in contents.items() if settings.is_key_or_certificate(text)]
        named = [*keys, *filter(settings.is_installed, self._arguments)]
        texts = (text for path, text in contents.items() if is_below(path, ["/etc"]) and settings.is_text(text))
        named += (each for text in texts for each in settings.paths_in(text) if self._may_be_required(each))
        same = [each for each in contents if each not in keys and not settings.is_of_one_node(each)]
        existing = (x for x in dict.fromkeys(named) if x not in same and self._is_lasting(x))
        names = (*map(os.path.basename, self._programs), *packages)
        return replace(
            use,
            inputs=tuple(self._inputs),
            settings=tuple(same),
            named=tuple(islice(existing, MAX_FILES)),
            read_by_root=(*self._unit.files, *self._unit.environment_files),
            packages=tuple(packages),
            rival_units=tuple(f"{x}.service" for x in dict.fromkeys(names) if self._is_ocf and UNIT_NAME.fullmatch(x)),
            gap=gap or self._gap,
        )

    def owners(self, users: Mapping[int, str], groups: Mapping[int, str]) -> dict[str, str]:
        """Return the mount point for each of these accounts through which the service owns files there."""
        found: dict[str, str] = {}
        for mount in self._mounts if users or groups else ():
            try:
                ids = self._file_systems.read(mount, partial(_ids_below, mount))
            except Silent:
                self._gap = f"{mount} does not answer"
                continue
            found |= {f"user {users[uid]}": mount for uid, _ in ids if uid in users}
            found |= {f"group {groups[gid]}": mount for uid, gid in ids if gid in groups and uid not in users}
        return found

    def _configuration(self, packages: Sequence[str], marked: Mapping[str, list[str]]) -> list[str]:
        """Return the files in the folders that the command line names, or else in the usual places."""
        given = [each for each in self._arguments if settings.is_configuration(each) and self._status(each)]
        stem, _, instance = os.path.splitext(self._unit.name)[0].partition("@")
        tops = [*given, *filter(settings.is_configuration, map(os.path.dirname, given))]
        if not given:
            tops = settings.usual_places([*map(os.path.basename, self._programs), stem, *packages])
            tops += (each for name in packages for each in marked.get(name, ()) if settings.is_configuration(each))
        tops += filter(settings.is_configuration, self._files(self._unit.conditions))
        files = list(islice((each for top in dict.fromkeys(tops) for each in self._walk(top)), MAX_FILES + 1))
        if len(files) > MAX_FILES:
            self._gap = f"it has more than {MAX_FILES} configuration files"
        # The folder of a template unit also has the files of other instances.
        files = [each for each in files[:MAX_FILES] if all(word in each for word in instance.split("-"))]
        return self._files([*self._unit.environment_files, *files])

    def _walk(self, path: str) -> Iterator[str]:
        status = None if settings.is_unused(path) or settings.is_of_one_node(path) else self._status(path)
        if status is not None and stat.S_ISREG(status.st_mode):
            yield path
        elif status is not None and stat.S_ISDIR(status.st_mode) and not os.path.islink(path):
            for name in sorted(self._read(path, partial(os.listdir, path)) or ()):
                yield from self._walk(os.path.join(path, name))

    def _files(self, paths: Iterable[str]) -> list[str]:
        found = ((path, self._status(path)) for path in dict.fromkeys(paths))
        return [path for path, status in found if status is not None and stat.S_ISREG(status.st_mode)]

    def _is_input(self, path: str) -> bool:
        """Return False for a file in the command line that the service may create by itself."""
        is_data = is_below(path, _DATA) and not settings.is_installed(path)
        return not is_data and self._is_lasting(path)

    def _may_be_required(self, path: str) -> bool:
        """Return False for what the configuration names, and the service may have created in an earlier run."""
        status = self._status(path)
        return status is not None and (status.st_uid not in self._uids or is_below(path, ["/etc"]))

    def _is_lasting(self, path: str) -> bool:
        """Return True for a folder, or for a file that is configuration or has not changed since the start."""
        status = self._status(path)
        if status is None or path in self._prepared or path.endswith(_OUTPUTS):
            return False
        if not stat.S_ISREG(status.st_mode):
            is_from_start = self._starts.covers(self._read(path, partial(birth_ms, path)) or 0)
            return stat.S_ISDIR(status.st_mode) and not is_from_start
        return is_below(path, ("/etc", "/usr")) or not self._is_newer(status)

    def _is_newer(self, status: os.stat_result) -> bool:
        began_ms = self._began_ms or self._starts.first_ms
        return began_ms is not None and status.st_mtime_ns // 1_000_000 >= began_ms

    def _status(self, path: str) -> os.stat_result | None:
        """Return the status of a file, or None if there is none, or if a start supplies it."""
        if not path.startswith("/") or as_text(path) != path or is_below(path, self._skipped):
            return None
        if path not in self._statuses:
            self._statuses[path] = self._read(path, partial(self._unless_supplied, path))
        return self._statuses[path]

    def _unless_supplied(self, path: str) -> os.stat_result | None:
        if is_below(os.path.realpath(path), self._skipped):
            return None
        status = os.stat(path)
        is_written = stat.S_ISREG(status.st_mode) and self._starts.covers(status.st_mtime_ns // 1_000_000)
        return None if is_written else status

    def _content(self, path: str) -> bytes:
        return self._read(path, partial(head_of, path)) or b""

    def _read(self, path: str, reader: Callable[[], T]) -> T | None:
        try:
            return self._file_systems.read(path, reader)
        except Silent:
            self._gap = f"the file system of {path} does not answer"
            return None
        except OSError:  # most words that look like paths name no file
            return None


def head_of(path: str) -> bytes:
    """Return the beginning of a file."""
    with open_without_waiting(path) as file:
        return file.read(MAX_FILE_BYTES) or b""


def _paths_in(arguments: Iterable[str], folder: str) -> Iterator[str]:
    """Yield the paths that the arguments may name. A relative one needs a dot or a slash, as app.py has."""
    for word in (part for each in arguments for part in _SEPARATORS.split(each)):
        if word.startswith("/") or (folder != "/" and re.fullmatch(r"[\w./-]*\w[./]\w[\w./-]*", word)):
            yield os.path.normpath(os.path.join(folder, word))


def _python_modules(words: Sequence[str], folder: str) -> Iterator[str]:
    """Yield where `python -m NAME` may find its application, which the command line does not name as a file."""
    if "-m" in words[:-1] and os.path.basename(words[0]).startswith("python"):
        name = words[words.index("-m") + 1].partition(".")[0]
        for top in (folder, *glob.glob("/usr/lib*/python3*/*-packages")):
            yield from (os.path.join(top, name) + ending for ending in (".py", "/__init__.py"))


def _ids_below(mount: str) -> set[tuple[int, int]]:
    """Return the owner and the group of the first entries of a file system, level by level."""
    found: list[os.stat_result] = []
    pending = deque([os.path.join(mount, "")])
    while pending and len(found) < MAX_OWNED_ENTRIES:
        path = pending.popleft()
        with contextlib.suppress(OSError):  # the service removes files, and NFS denies root
            found.append(os.lstat(path))
            if stat.S_ISDIR(found[-1].st_mode) and len(pending) < MAX_OWNED_ENTRIES:
                with os.scandir(path) as entries:
                    pending += (each.path for each in islice(entries, MAX_OWNED_ENTRIES // 10))
    return {(each.st_uid, each.st_gid) for each in found}
