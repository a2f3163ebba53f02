# SPDX-License-Identifier: GPL-2.0-or-later
"""The files that make a machine a node. Paths in a backup are those of a machine, without the root directory.

A backup holds no links, but what they lead to. Functions raise OSError and ClientError.
"""

from __future__ import annotations

import contextlib
import grp
import os
import pwd
import re
import shutil
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import Annotated

from msgspec import Meta, Struct

from ha.admin.kit.programs import execute
from ha.admin.setup.placing import NewFile, in_the_way, place_instead
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.cib.io import pacemaker_folder
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.io import conf as corosync_conf
from ha.directives import directives
from ha.environment.files import OWN_FILES, PACEMAKER_FILES, SBD_FILES
from ha.heartbeat.io import cut_keys
from ha.heartbeat.model.ha_cf import HaCf
from ha.heartbeat.model.hostcache import DELHOSTCACHE, HOSTCACHE
from ha.remote.io.key import key_path
from ha.rmd.io.leftovers import SPOOLS, shared_memory_files
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root
from ha.runner.secrets import secrets_dir
from ha.whole_file import config_text

MAX_BACKUP_BYTES = 256 * 1024 * 1024

_MACHINE = Root("")
HA_CF, COROSYNC_CONF = str(_MACHINE.ha_cf), str(_MACHINE.corosync_conf)
NODEINFO = "/etc/ha.d/nodeinfo"
CERTIFICATES = "/etc/ha.d/mgmtd/"
_OWN = (str(_MACHINE.config_dir), *OWN_FILES, "/etc/pacemaker/authkey")
_STATE = (
    str(secrets_dir(_MACHINE)),
    *(str(_MACHINE.state("heartbeat") / name) for name in (HOSTCACHE, DELHOSTCACHE, cut_keys.RECORD)),
)
_COROSYNC = (COROSYNC_CONF, str(_MACHINE.corosync_authkey), "/etc/corosync/qdevice", "/etc/corosync/uidgid.d")
_OF_OTHER_PROGRAMS = (*PACEMAKER_FILES, *SBD_FILES)
"""These are saved and restored, but not removed."""
_INSTALLED = ("/etc/ha.d", "/etc/ha.d/check.d", "/etc/ha.d/shellfuncs", "/var/lib/heartbeat")
"""What an installation has, even if no package manager lists it."""


class PathError(ValueError):
    """A backup cannot hold a file with this path."""


class Entry(Struct, frozen=True):
    path: str
    data: bytes | None
    """None for a folder."""
    mode: Annotated[int, Meta(ge=0, le=0o777)] = 0o644
    user: str = "root"
    group: str = "root"


def is_standard(path: str) -> bool:
    """Return False for a file elsewhere, such as a certificate, that a setting names. It is never replaced."""
    return any(map(PurePosixPath(path).is_relative_to, (*_OWN, *_STATE, *_COROSYNC, *_OF_OTHER_PROGRAMS)))


def check_paths(entries: Sequence[Entry]) -> None:
    """Raise PathError unless each entry is in one of the cluster's places, or is a file that its settings name."""
    settings = (HA_CF, COROSYNC_CONF, "/etc/ha.d/mgmtd.cf", *OWN_FILES, *_OF_OTHER_PROGRAMS)
    text = b"\n".join(each.data or b"" for each in entries if each.path in settings)
    text = re.sub(rb"/(\.?/)+", b"/", text)
    files = {PurePosixPath(each.path) for each in entries if each.data is not None}
    for each in entries:
        is_plain = each.path == "/" + os.path.normpath(f"/{each.path}").lstrip("/") and "\0" not in each.path
        is_named = each.data is not None and each.path.encode() in text
        if not is_plain or files.intersection(PurePosixPath(each.path).parents):
            raise PathError(f"invalid path {each.path!r}")
        if not is_standard(each.path) and not is_named:
            raise PathError(f"{each.path!r} is not a file of the cluster")


def read(root: Root, layer: ClusterLayer, ha_cf: HaCf | None) -> tuple[Entry, ...]:
    """Return the node's files, each folder before its content. `ha_cf` is None if the node's settings are invalid."""
    places = (*_OWN, *_STATE, *_OF_OTHER_PROGRAMS, *(_COROSYNC if layer == "corosync" else ()))
    named = (Path(name) for name in (_named_files(root, ha_cf) if ha_cf else ()) if os.path.isfile(name))
    elsewhere = [path for path in named if path.is_relative_to(root.path("/")) and ".." not in path.parts]
    installed = _installed(root)
    found = dict.fromkeys(_walk([*map(root.path, places), *elsewhere]))
    return tuple(_entry(root, path) for path in found if path not in installed)


def _named_files(root: Root, ha_cf: HaCf) -> Iterator[str]:
    yield str(key_path(root))
    yield from (host.parameters for host in ha_cf.stonith_hosts if host.is_file)
    if arbiter := ha_cf.tie_breaker:
        yield from (arbiter.credentials, arbiter.ca, arbiter.cert, arbiter.cert_key)
    if ha_cf.cluster_layer == "corosync":
        yield corosync_conf.keys(root).get("totem.keyfile", "")
    mgmtd = root.config_dir / "mgmtd.cf"
    lines = directives(config_text(mgmtd), str(mgmtd))
    yield from (line.value for line in lines if line.name.lower() in ("certificate", "key"))


def _walk(paths: Iterable[Path], above: tuple[Path, ...] = ()) -> Iterator[Path]:
    for path in paths:
        if path.is_file():
            yield path
        elif path.is_dir() and path.resolve() not in above:
            yield path
            yield from _walk(sorted(path.iterdir()), (*above, path.resolve()))


def _entry(root: Root, path: Path) -> Entry:
    status, name = path.stat(), str(path).removeprefix(root.prefix)
    if status.st_size > MAX_BACKUP_BYTES:
        raise ClientError(Exit.IO_ERROR, f"{path} is too large for a backup: ", "move it away")
    if not name.isprintable():
        raise ClientError(
            Exit.IO_ERROR, f"the name {name!a} has control characters or is not UTF-8: ", "rename the file"
        )
    user = group = "root"
    with contextlib.suppress(KeyError):  # the account no longer exists
        user, group = path.owner(), path.group()
    return Entry(name, None if path.is_dir() else path.read_bytes(), status.st_mode & 0o777, user, group)


def _installed(root: Root) -> set[Path]:
    """Return what packages have installed in the cluster's folders, such as the scripts of resource-agents."""
    folders = ("/etc/ha.d", "/var/lib/heartbeat", "/etc/corosync/qdevice", "/etc/corosync/uidgid.d")
    listed: list[str] = []
    for command in (["dpkg-query", "--search", *(f"{each}*" for each in folders)], ["rpm", "--query", "-al"]):
        if not root.prefix and shutil.which(command[0]):
            output = execute(*command).stdout  # fails if a folder is unlisted
            listed += [line.rpartition(": ")[2] for line in output.splitlines()]
    found = {root.path(each) for each in (*_INSTALLED, *listed) if each.startswith(folders)}
    return found - {root.ha_cf, root.authkeys}


def obstacles(root: Root, entries: Iterable[Entry]) -> Iterator[str]:
    """Yield the reasons why `write` would fail."""
    for each in entries:
        try:
            _owner(root, each)
        except KeyError:
            yield f"{each.path} belongs to {each.user}:{each.group}: create that user and group"


def write(root: Root, entries: Iterable[Entry]) -> list[str]:
    """Write the entries, and return a sentence for each existing file that differed.

    ha.cf and corosync.conf come last, so a node that can start has all its files.
    """
    notes = []
    for each in sorted(entries, key=lambda each: (each.path == HA_CF, each.path == COROSYNC_CONF)):
        path, owner = root.path(each.path), _owner(root, each)
        _make_folder(root, path if each.data is None else path.parent)
        is_there = each.data is None or (path.is_file() and path.read_bytes() == each.data)
        if not is_standard(each.path) and os.path.lexists(path):
            notes += [] if is_there else [f"{path} differs from the backup, and stays as it is"]
        elif is_there:
            os.chown(path, *(owner or (-1, -1)))
            path.chmod(each.mode)
        else:
            files = [NewFile(path, each.data or b"", each.mode, owner)]
            notes += [f"the former {path} is now {old}" for old in place_instead(files, in_the_way(files)).values()]
    return notes


def _owner(root: Root, entry: Entry) -> tuple[int, int] | None:
    return None if root.prefix else (pwd.getpwnam(entry.user).pw_uid, grp.getgrnam(entry.group).gr_gid)


def _make_folder(root: Root, folder: Path) -> None:
    if not folder.is_dir():
        _make_folder(root, folder.parent)
        folder.mkdir(mode=0o700)
        if not folder.is_relative_to(root.state_dir):
            folder.chmod(0o755)  # whatever the umask is


def remove(root: Root, layer: ClusterLayer, keep: Path) -> None:
    """Remove the node's configuration and state, except the file `keep` and what packages have installed."""
    kept = {keep, *_installed(root)}
    if root.path(PLAYGROUND_MARKER).exists():
        kept.add(root.path(NODEINFO))  # a playground's node has no host name of its own
    paths = [*map(root.path, (*_OWN, *(_COROSYNC if layer == "corosync" else ()))), root.state_dir]
    paths += [*(root.run_dir / name for name in SPOOLS), *shared_memory_files(root)]
    if layer == "corosync" and (stamp := root.path(pacemaker_folder.FOLDER) / pacemaker_folder.STAMP).exists():
        paths += [*(set(stamp.parent.glob("cib*")) - {stamp}), stamp]
    for path in paths:
        _remove(path, kept)


def _remove(path: Path, kept: Collection[Path]) -> None:
    if path.is_dir() and (path in kept or not path.is_symlink()):
        for child in list(path.iterdir()):
            _remove(child, kept)
        if path not in kept and not path.is_mount() and not any(path.iterdir()):
            path.rmdir()
    elif path not in kept:
        path.unlink(missing_ok=True)
