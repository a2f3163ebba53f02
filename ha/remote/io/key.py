# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the key that the cluster nodes share with the remote hosts. Every byte counts, a final newline too."""

from __future__ import annotations

import stat
from pathlib import Path

from ha.ipc.credentials import CLUSTER_GROUP
from ha.lib.environment.settings import KEY_LOCATION, setting
from ha.root import Root

MAX_KEY_BYTES = 65_535
"""TLS gives the length of a pre-shared key two bytes."""


class KeyFileError(OSError):
    """The key file is unusable. The text has the cause and the remedy."""


def key_path(root: Root) -> Path:
    """Return the key file. Unlike Pacemaker, we never fall back to another file, such as corosync's key."""
    location = setting(root, KEY_LOCATION)
    return Path(location) if location else root.path("/etc/pacemaker/authkey")


def read_key(path: Path) -> bytes:
    """Return the contents of the key file. Raises KeyFileError."""
    try:
        if not stat.S_ISREG(path.stat().st_mode):
            raise KeyFileError(f"invalid key {path}: expected a regular file")
        with path.open("rb") as file:
            key = file.read(MAX_KEY_BYTES + 1)
    except KeyFileError:
        raise
    except FileNotFoundError as error:
        raise KeyFileError(f"the key {path} is missing: copy it from the remote host to every cluster node") from error
    except PermissionError as error:
        raise KeyFileError(
            f"cannot read the key {path}: give the group {CLUSTER_GROUP} read access to it and its directory"
        ) from error
    except OSError as error:
        raise KeyFileError(f"cannot read the key {path}: {error.strerror}") from error
    if not 0 < len(key) <= MAX_KEY_BYTES:
        raise KeyFileError(
            f"invalid key {path}: expected 1 to {MAX_KEY_BYTES} bytes, found {'more' if key else 'none'}"
        )
    return key
