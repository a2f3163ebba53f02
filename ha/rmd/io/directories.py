# SPDX-License-Identifier: GPL-2.0-or-later
"""The node's directories, made with their owners, and the stanzas' place."""

from __future__ import annotations

import contextlib
import glob
import grp
import os
import pwd
import shutil
import stat
from pathlib import Path

from ha.ipc.credentials import CLUSTER_GROUP, CLUSTER_USER
from ha.rmd.io.mode import ha_cf_directives, haresources_mode
from ha.root import Root, shipped

KEPT_STANZAS = "stanzas"
"""Below the run directory: those with which rmd has begun."""
STACKS = "stacks"
"""Below the run directory: where workers dump their stacks when they are late."""

_OF_THE_CLUSTER = ("attrd", "ccm", "cib", "crmd", "logd", "pengine", "tengine")
"""Workers that are not root. What the others keep, secrets among it, stays root's."""

_UNSAFE = frozenset(" \t\n;#%,'\"")
"""Characters that supervisor's configuration would read as its own."""


class DirectoryError(Exception):
    """The root cannot be used; the text names the directory and the remedy."""


def cluster_owner(root: Root) -> tuple[int, int] | None:
    """(uid, gid) of hacluster:haclient for the machine's own node, if we are root and both exist; else all is ours."""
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
    """In a takeover it is the workers' matter whether they can read ha.cf. Raises DirectoryError."""
    check_root_name(root)
    owner = cluster_owner(root)
    wanted = (
        (root.run_dir, 0o751),  # programs of any user pass it on their way to apphb.comm
        (root.run_dir / STACKS, 0o750),
        (root.state_dir, 0o750),
        (root.cib_dir, 0o750),
        (root.log_dir, 0o750),
        *((folder, 0o700) for folder in map(root.state, _OF_THE_CLUSTER) if owner and folder.is_dir()),
    )
    for path, mode in wanted:
        try:
            new = not path.exists()
            path.mkdir(mode=mode, parents=True, exist_ok=True)
            if new:
                path.chmod(mode)  # whatever the umask was
            if owner and (path.stat().st_uid, path.stat().st_gid) != owner:
                _give(path, *owner, whole=path not in (root.run_dir, root.state_dir))
        except OSError as error:
            who = pwd.getpwuid(os.geteuid()).pw_name
            raise DirectoryError(
                f"{path} cannot be created or used by {who}: {error.strerror}; run rmd as root, or give --root a "
                "directory of your own"
            ) from error
        if not os.access(path, os.W_OK | os.X_OK):
            raise DirectoryError(f"{path} is not writable: run rmd as its owner, or give --root another directory")
    _prepare_for_agents(root)
    if owner:
        _prepare_logs(root, *owner)
        if not takeover:
            check_readable(root, *owner)


def _give(folder: Path, uid: int, gid: int, *, whole: bool) -> None:
    """The user was made after the node's first start, or anew with another number: then what is in the folder is not
    its own either. Nothing is given that has another name elsewhere."""
    for _, _, files, here in os.fwalk(folder) if whole else ():
        for name in (".", *files):
            if name == "." or os.stat(name, dir_fd=here, follow_symlinks=False).st_nlink == 1:
                os.chown(name, uid, gid, dir_fd=here, follow_symlinks=False)
    os.chown(folder, uid, gid)


def check_readable(root: Root, uid: int, gid: int) -> None:
    """The workers read ha.cf as this user. Raises DirectoryError: a careful umask has made it root's alone."""
    for path, wanted in ((root.config_dir, stat.S_IXOTH), (root.ha_cf, stat.S_IROTH)):
        try:
            found = path.stat()
        except OSError:
            return  # whoever reads it says so
        shift = 6 if found.st_uid == uid else 3 if found.st_gid == gid else 0
        if not found.st_mode & (wanted << shift):
            raise DirectoryError(
                f"{path}: mode {stat.S_IMODE(found.st_mode):04o} denies access to the cluster's workers, which run as "
                f"{CLUSTER_USER}; run: chmod go+rX {path}"
            )


def _prepare_for_agents(root: Root) -> None:
    """Where systemd-tmpfiles has not done it: agents of resource-agents cannot start without it."""
    try:
        root.agents_dir.mkdir(parents=True)
        root.agents_dir.chmod(0o1755)
    except FileExistsError:
        return
    except OSError as error:
        raise DirectoryError(f"cannot create {root.agents_dir}: {error.strerror}") from error


def _prepare_logs(root: Root, uid: int, gid: int) -> None:
    """logd, which is not root, cannot make a file in /var/log, where ha.cf of Heartbeat 3.0.6 usually has it."""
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
    """Heartbeat 3.0.6 has written it as root. Nothing but a plain file of root's is touched."""
    with contextlib.suppress(OSError):
        log = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
        try:
            found = os.fstat(log)
            if stat.S_ISREG(found.st_mode) and (found.st_uid, found.st_nlink) == (0, 1):
                os.fchown(log, uid, gid)
        finally:
            os.close(log)


def stanzas(root: Root) -> Path:
    """The node's own supervisor.d if it has one, else the one that comes with the program, with a CRM or without.

    Raises DirectoryError.
    """
    ours = shipped("supervisor.d")
    candidates = (root.supervisor_dir, ours / "haresources" if haresources_mode(root) else ours)
    for folder in candidates:
        if folder.is_dir():
            return folder
    raise DirectoryError(f"no supervisor.d found: looked in {', '.join(map(str, candidates))}")


def keep_stanzas(root: Root) -> None:
    """For a rmd that has to begin when somebody is editing them. No more than supervisor reads: editors leave links
    there that lead nowhere. Raises OSError."""
    kept = root.run_dir / KEPT_STANZAS
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir()
    for stanza in glob.glob(f"{glob.escape(str(stanzas(root)))}/*.conf"):
        shutil.copy(stanza, kept)
