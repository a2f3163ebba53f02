# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates the node's directories with the right owners, and locates its stanzas."""

from __future__ import annotations

import contextlib
import errno
import glob
import grp
import os
import pwd
import shutil
import stat
import tempfile
from pathlib import Path

from ha.ipc.credentials import CLUSTER_GROUP, CLUSTER_USER
from ha.rmd.io.mode import cluster_layer, ha_cf_directives, haresources_mode
from ha.root import Root, shipped

KEPT_STANZAS = "stanzas"
"""The folder in the run directory with a copy of the stanzas that rmd started with."""
STACKS = "stacks"
"""The folder in the run directory into which late workers dump their stack traces."""

_UNPRIVILEGED_WORKERS = ("attrd", "ccm", "cib", "crmd", "logd", "pengine", "tengine")
"""The workers that do not run as root. The state of the other workers includes secrets, and stays owned by root."""

_UNSAFE = frozenset(" \t\n;#%,'\"")
"""Characters that have a special meaning in supervisor's configuration."""

START_SPACE_BYTES = 64 * 1024
"""Enough for the records that the workers write before the node joins a cluster."""
_FULL = (errno.ENOSPC, errno.EDQUOT)


class DirectoryError(Exception):
    """The node's directories cannot be used. The message names the directory and the remedy."""


def cluster_owner(root: Root) -> tuple[int, int] | None:
    """Return the uid and gid of hacluster:haclient, or None if the node runs entirely as the current user.

    That is so if this process is not root, if the node has its own root directory, or if the user or group is missing.
    """
    if os.geteuid() != 0 or root.prefix:
        return None
    try:
        return pwd.getpwnam(CLUSTER_USER).pw_uid, grp.getgrnam(CLUSTER_GROUP).gr_gid
    except KeyError:
        return None


def check_root_name(root: Root) -> None:
    """Raise DirectoryError if supervisor's configuration cannot hold the path of this root."""
    if _UNSAFE & set(root.prefix):
        raise DirectoryError(
            f"invalid root directory {root.prefix!r}: expected a path without spaces, quotes or any of ; # % ,"
        )


def prepare(root: Root, *, takeover: bool = False) -> None:
    """Create the node's directories and set their owners. Raises DirectoryError.

    Except in a takeover, also check that the workers can read ha.cf.
    """
    check_root_name(root)
    owner = cluster_owner(root)
    wanted = (
        (root.run_dir, 0o751),  # every user must be able to reach apphb.comm
        (root.run_dir / STACKS, 0o750),
        (root.state_dir, 0o750),
        (root.cib_dir, 0o750),
        (root.log_dir, 0o750),
        *((folder, 0o700) for folder in map(root.state, _UNPRIVILEGED_WORKERS) if owner and folder.is_dir()),
    )
    for path, mode in wanted:
        try:
            new = not path.exists()
            path.mkdir(mode=mode, parents=True, exist_ok=True)
            if new:
                path.chmod(mode)  # whatever the umask was
            if owner and (path.stat().st_uid, path.stat().st_gid) != owner:
                _change_owner(path, *owner, whole=path not in (root.run_dir, root.state_dir))
        except OSError as error:
            if error.errno in _FULL:
                raise cannot_write(path, error) from error
            who = pwd.getpwuid(os.geteuid()).pw_name
            raise DirectoryError(
                f"{path} cannot be created or used by {who}: {error.strerror}; run rmd as root, or give --root a "
                "directory of your own"
            ) from error
        if os.statvfs(path).f_flag & os.ST_RDONLY:
            raise cannot_write(path, OSError(errno.EROFS, os.strerror(errno.EROFS)))
        if not os.access(path, os.W_OK | os.X_OK):
            raise DirectoryError(f"{path} is not writable: run rmd as its owner, or give --root another directory")
    _prepare_for_agents(root)
    if owner:
        _prepare_logs(root, *owner)
        if not takeover:
            check_readable(root, *owner)


def check_space(root: Root) -> None:
    """Raise DirectoryError if the disk of the state directory is full or has failed.

    A running node survives that. A new one must not take on resources with a state that it may be unable to update.
    """
    try:
        with tempfile.TemporaryFile(dir=root.state_dir) as probe:
            probe.write(os.urandom(START_SPACE_BYTES))  # a file system may compress zeros
    except OSError as error:
        raise cannot_write(root.state_dir, error) from error


def cannot_write(path: Path, error: OSError) -> DirectoryError:
    remedy = "free space on that disk" if error.errno in _FULL else "repair that disk, and mount it writable"
    return DirectoryError(
        f"cannot write in {path}: {error.strerror}. The workers cannot start without storing their state there; "
        f"{remedy}"
    )


def _change_owner(folder: Path, uid: int, gid: int, *, whole: bool) -> None:
    """Change the owner of `folder`, and with `whole` of its contents too. Files with further hard links are skipped.

    This is needed if the cluster's user was created, or got a new uid, after the node's first start.
    """
    for _, _, files, here in os.fwalk(folder) if whole else ():
        for name in (".", *files):
            if name == "." or os.stat(name, dir_fd=here, follow_symlinks=False).st_nlink == 1:
                os.chown(name, uid, gid, dir_fd=here, follow_symlinks=False)
    os.chown(folder, uid, gid)


def check_readable(root: Root, uid: int, gid: int) -> None:
    """Raise DirectoryError if workers with this uid and gid cannot read ha.cf. They can do without corosync.conf."""
    for path, wanted in ((root.ha_cf.parent, stat.S_IXOTH), (root.ha_cf, stat.S_IROTH)):
        try:
            found = path.stat()
        except OSError:
            continue  # the worker that reads it reports the error
        shift = 6 if found.st_uid == uid else 3 if found.st_gid == gid else 0
        if not found.st_mode & (wanted << shift):
            raise DirectoryError(
                f"{path}: mode {stat.S_IMODE(found.st_mode):04o} denies access to the cluster's workers, which run as "
                f"{CLUSTER_USER}; run: chmod go+rX {path}"
            )


def _prepare_for_agents(root: Root) -> None:
    """Create the temporary directory that resource agents need, unless systemd-tmpfiles has done so."""
    try:
        root.agents_dir.mkdir(parents=True)
        root.agents_dir.chmod(0o1755)
    except FileExistsError:
        return
    except OSError as error:
        raise DirectoryError(f"cannot create {root.agents_dir}: {error.strerror}") from error


def _prepare_logs(root: Root, uid: int, gid: int) -> None:
    """Create the log files that ha.cf names and give them to logd's user, who cannot create files in /var/log."""
    for line in ha_cf_directives(root):
        path = Path(line.last_word.value) if line.name in ("logfile", "debugfile") else None
        if path is None or not path.is_absolute() or not path.parent.is_dir():
            continue
        try:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o640))
            os.chown(path, uid, gid)
        except FileExistsError:
            _take_over_log(path, uid, gid)
        except OSError as error:
            raise DirectoryError(f"cannot create {path} (ha.cf: {line.name}): {error.strerror}") from error


def _take_over_log(path: Path, uid: int, gid: int) -> None:
    """Change the owner of a log that Heartbeat 3.0.6 wrote. Only a regular file of root with one link is changed."""
    with contextlib.suppress(OSError):
        log = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
        try:
            found = os.fstat(log)
            if stat.S_ISREG(found.st_mode) and (found.st_uid, found.st_nlink) == (0, 1):
                os.fchown(log, uid, gid)
        finally:
            os.close(log)


def stanzas(root: Root) -> Path:
    """Return the folder of stanzas: the node's own supervisor.d, or else the shipped one for its mode.

    Raises DirectoryError if neither exists.
    """
    default = shipped("supervisor.d")
    candidates = (root.supervisor_dir, default / "haresources" if haresources_mode(root) else default)
    for folder in candidates:
        if folder.is_dir():
            return folder
    raise DirectoryError(f"no supervisor.d found: looked in {', '.join(map(str, candidates))}")


def stanza_folders(root: Root, folder: Path) -> list[Path]:
    """Return `folder`, and for the shipped stanzas on corosync also the folder with the two that it overrides."""
    is_replaced = folder == shipped("supervisor.d") and cluster_layer(root) == "corosync"
    return [folder, folder / "corosync"] if is_replaced else [folder]


def keep_stanzas(root: Root) -> None:
    """Copy the stanzas into the run directory, for a takeover that happens while they are being edited.

    Only the files that supervisor reads are copied, because editors leave dangling links. Raises OSError.
    """
    kept = root.run_dir / KEPT_STANZAS
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir()
    folders = stanza_folders(root, stanzas(root))
    found = {
        os.path.basename(path): path for folder in folders for path in glob.glob(f"{glob.escape(str(folder))}/*.conf")
    }
    for stanza in found.values():
        shutil.copy(stanza, kept)
