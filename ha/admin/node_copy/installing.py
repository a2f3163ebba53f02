# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts a copy on this machine.

Every file is replaced atomically and durably, and ha.cf comes last. So a new node that can start has all its files,
and an installation that was interrupted, even by a power cut, can be repeated.
"""

from __future__ import annotations

import grp
import os
import pwd
from collections.abc import Collection, Iterator
from itertools import count
from pathlib import Path

from ha.admin import command_names
from ha.admin.kit.shell import Shell
from ha.admin.node_copy.lending import adapted
from ha.admin.node_copy.model import Entry, NodeCopy, files_in
from ha.admin.node_copy.named import DEFAULT_WEB_FILES, named_files, web_files
from ha.admin.node_copy.places import AUTHKEYS, COROSYNC_CONF, HA_CF, NODEINFO, SECRETS, Kind, kind_of
from ha.admin.services import Services
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.io import cut_keys
from ha.lib.whole_file import sync_folder, write_all
from ha.rmd.io.directories import DirectoryError, prepare
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root

_LAST = (COROSYNC_CONF, HA_CF)


def obstacles(root: Root, copy: NodeCopy, layer: ClusterLayer) -> list[str]:
    """Return the reasons why `install` would fail or the units would not start, each with its remedy."""
    found = [text for each in copy.entries if (text := entry_obstacle(root, copy, each))]
    found += Services(root).obstacles(layer, copy.enabled_units)
    if copy.commands_switched and (text := switch_obstacle(root)):
        found.append(text)
    return found


def entry_obstacle(root: Root, copy: NodeCopy, entry: Entry) -> str:
    """Return why this entry of the copy cannot be installed here, or ""."""
    if not root.prefix and kind_of(entry.path) is None and entry.path not in named_files(files_in(copy.entries)):
        return f"the settings name {entry.path} only below a root directory: give that directory with --root"
    try:
        _owner(root, entry)
    except (KeyError, ValueError):
        return f"{entry.path} belongs to {entry.user}:{entry.group}: create that user and group"
    return ""


def switch_obstacle(root: Root) -> str:
    """Return why the command names cannot be switched here, or ""."""
    try:
        command_names.switch(command_names.Installation.running(root), dry_run=True)
    except ClientError as error:
        return f"cannot switch the command names: {error}"
    return ""


def install(
    root: Root, copy: NodeCopy, *, only: Collection[str] | None = None, node: str = "", keeps_keys: bool = False
) -> list[str]:
    """Give this machine the copy, or `only` these paths of it, and return notes. Raises ClientError and OSError.

    No unit is enabled or started. A file that differs is kept as NAME.old. Stored secrets are not, nor are the former
    keys of a machine that is a node already, unless it `keeps_keys`. `node` is by default the name that it will have.
    """
    files = files_in(copy.entries)
    node = node or os.fsdecode(files.get(NODEINFO, b"")).strip() or root.node_name(anew=True)
    chosen = (each for each in copy.entries if only is None or each.path in only)
    entries = {each.path: adapted(each, node) if copy.is_lent else each for each in chosen}
    if reason := next(filter(None, (entry_obstacle(root, copy, each) for each in entries.values())), ""):
        raise ClientError(Exit.UNSATISFIED, reason)
    with ClientError.wrapping(DirectoryError, Exit.CANNOT_CREATE):
        prepare(root)
    keeps_keys = keeps_keys or not os.path.lexists(root.ha_cf)
    last = [entries.pop(path) for path in _LAST if path in entries]
    notes = [note for each in entries.values() for note in _put(root, each, keeps_keys=keeps_keys)]
    if copy.is_lent and AUTHKEYS in entries:
        cut_keys.forget(root)
    if copy.is_lent and copy.web_names:
        notes += _provide_certificate(root, web_files(files), (node, *copy.web_names))
    if copy.commands_switched and command_names.switch(command_names.Installation.running(root)):
        notes.append("the command names are switched to Heartbeat, as by `ha commands switch`")
    return [*notes, *(note for each in last for note in _put(root, each, keeps_keys=keeps_keys))]


def _put(root: Root, entry: Entry, *, keeps_keys: bool) -> Iterator[str]:
    path, owner, kind = root.path(entry.path), _owner(root, entry), kind_of(entry.path)
    _make_folder(root, path if entry.data is None else path.parent)
    is_there = entry.data is None or has_content(path, entry.data)
    if kind is None and os.path.lexists(path):  # other programs may use it too
        if not is_there:
            yield f"{path} differs from the cluster's file, and stays as it is"
    elif is_there:
        os.chown(path, *owner)
        path.chmod(entry.mode)
    else:
        is_outdated = entry.path.startswith(f"{SECRETS}/") or (kind is Kind.KEY and not keeps_keys)
        if path.is_dir() or (os.path.lexists(path) and not is_outdated):
            yield f"the former {path} is now {_keep(path)}"
        _replace(path, entry.data or b"", entry.mode, owner)


def has_content(path: Path, data: bytes) -> bool:
    return path.is_file() and path.stat().st_size == len(data) and path.read_bytes() == data


def _owner(root: Root, entry: Entry) -> tuple[int, int]:
    return (-1, -1) if root.prefix else (pwd.getpwnam(entry.user).pw_uid, grp.getgrnam(entry.group).gr_gid)


def _keep(path: Path) -> Path:
    """Give a file the further name NAME.old or NAME.old.N, and return that. A folder is renamed."""
    names = (path.with_name(f"{path.name}.old{f'.{number}' if number else ''}") for number in count())
    old = next(name for name in names if not os.path.lexists(name) or os.path.samestat(name.lstat(), path.lstat()))
    if path.is_dir():
        path.rename(old)
    elif not os.path.lexists(old):
        os.link(path, old, follow_symlinks=False)
    return old


def _scratch(path: Path) -> Path:
    """Return the name under which a file or folder is prepared. It is fixed, so a repeated run leaves nothing."""
    return path.with_name(f".{path.name[:60]}.ha-new")


def _replace(path: Path, data: bytes, mode: int, owner: tuple[int, int]) -> None:
    new = _scratch(path)
    new.unlink(missing_ok=True)
    descriptor = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
    try:
        write_all(descriptor, data)
        os.fchown(descriptor, *owner)
        os.fchmod(descriptor, mode)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    new.replace(path)
    sync_folder(path.parent)


def _make_folder(root: Root, folder: Path) -> None:
    if not folder.is_dir():
        _make_folder(root, folder.parent)
        new = _scratch(folder)
        new.mkdir(exist_ok=True)
        new.chmod(0o700 if folder.is_relative_to(root.state_dir) else 0o755)
        new.rename(folder)
        sync_folder(folder.parent)


def _provide_certificate(root: Root, named: list[str], names: tuple[str, ...]) -> list[str]:
    """Create a certificate for mgmtd unless this machine has one. The first of the `names` is the node's.

    A node works without mgmtd, so a failure is only a note.
    """
    paths = [Path(name) for name in named] or [root.path(name) for name in DEFAULT_WEB_FILES]
    if all(map(os.path.exists, paths)):
        return []
    if not all(path.is_relative_to(root.path("/")) for path in paths):
        return [f"mgmtd.cf names a certificate outside {root.prefix}: correct that, and run `ha web certificate`"]
    notes = [f"the former {path} is now {_keep(path)}" for path in paths if os.path.lexists(path)]
    try:
        Shell(root, names[0]).run(names[0], "ha", "web", "certificate", "--force", "--", *names)
    except ClientError as error:
        return [*notes, f"mgmtd has no certificate, so run `ha web certificate` on this node: {error}"]
    return [*notes, f"mgmtd has a new self-signed certificate in {paths[0]}, which its clients do not trust yet"]
