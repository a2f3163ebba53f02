# SPDX-License-Identifier: GPL-2.0-or-later
"""Exclusive access to a node's own files, for the requests of commands that act on several nodes."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterator

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root


def require_root(root: Root) -> None:
    """Raise ClientError unless this is root, or the node has a root directory of its own."""
    if not root.prefix and os.geteuid() != 0:
        raise ClientError(Exit.NO_PRIVILEGE, "only root can read and change the cluster's keys: run this as root")


@contextlib.contextmanager
def exclusive(root: Root) -> Iterator[None]:
    """Wait for the request of an interrupted command, which may still run. Raises ClientError and OSError."""
    require_root(root)
    descriptor = os.open(root.config_dir if root.config_dir.is_dir() else root.path("/"), os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
