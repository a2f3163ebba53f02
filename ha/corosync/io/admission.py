# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the running corosync before a node starts, and has it admit the user of the workers.

corosync admits only root and the users in its `uidgid` keys. The running corosync gets the key through cmap. A later
one reads it from a file in uidgid.d, so the workers can reconnect without root.

Source: corosync.conf(5), cmap_keys(7).
"""

from __future__ import annotations

import os
import pwd
import sys
import time
from contextlib import closing
from ctypes import byref

from ha.corosync.io import saved_settings
from ha.corosync.io.cmap import Cmap, local_node_id
from ha.corosync.io.libraries import CFG, CorosyncError, Handle, NotRunning, call_within
from ha.corosync.io.naming import Naming
from ha.corosync.io.structures import CfgCallbacks
from ha.corosync.model.settings import Settings
from ha.lib import whole_file
from ha.root import Root

WORKERS_USER = "hacluster"

START_TIMEOUT_S = 5
START_RETRY_S = 0.05
"""Outside systemd, the command `corosync` returns before the daemon accepts connections."""

ANSWER_TIMEOUT_S = 35
"""corosync answers nothing while it waits for a quorum device, which takes up to 30 s by default."""


def check(root: Root, node: str, *, admit: bool) -> None:
    """Raise CorosyncError unless corosync runs and names this host `node`. With `admit`, root admits the workers."""
    uid = _uid_to_admit() if admit else None
    try:
        settings = call_within(ANSWER_TIMEOUT_S, lambda: _check_and_admit(root, node, uid))
    except TimeoutError as error:
        remedy = "Restart it: systemctl restart corosync"
        raise CorosyncError(f"{error}, so this node cannot join the cluster. {remedy}") from error
    if admit:
        saved_settings.store(root, settings)
    if uid is not None:
        _admit_after_restarts(root, uid)


def _uid_to_admit() -> int | None:
    """Return None without root, and without the user: the workers then run as the caller."""
    try:
        return pwd.getpwnam(WORKERS_USER).pw_uid if os.geteuid() == 0 else None
    except KeyError:
        return None


def _wait_for_cmap() -> Cmap:
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            return Cmap()
        except NotRunning:
            if time.monotonic() > deadline:
                raise
            time.sleep(START_RETRY_S)


def _check_and_admit(root: Root, node: str, uid: int | None) -> Settings:
    with (
        closing(_wait_for_cmap()) as cmap,
        closing(Handle(CFG, "initialize", byref(CfgCallbacks()))) as cfg,
        closing(Naming(root, node, local_node_id(cfg))) as naming,
    ):
        settings = naming.admitted(cmap.settings())
        if uid is not None:
            cmap.admit(uid)
        return settings


def _admit_after_restarts(root: Root, uid: int) -> None:
    """Write the file in uidgid.d. It has the user's number, because an unknown name keeps corosync from starting."""
    path = root.corosync_conf.parent / "uidgid.d" / "heartbeat"
    content = f"# Written by Heartbeat, whose workers run as {WORKERS_USER}.\nuidgid {{\n    uid: {uid}\n}}\n".encode()
    try:
        if not whole_file.exists(path) or path.read_bytes() != content:
            path.parent.mkdir(exist_ok=True)
            whole_file.replace(path, content, mode=0o644)
    except OSError as error:
        print(
            f"cannot write {path}: {error.strerror}; after a restart of corosync, restart Heartbeat too",
            file=sys.stderr,
        )
