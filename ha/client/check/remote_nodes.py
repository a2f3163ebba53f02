# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that this node can be the connection host of remote nodes, guest nodes and bundles."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from pathlib import Path

from ha.client.problems import Problem, error, warning
from ha.ipc.credentials import CLUSTER_GROUP, CLUSTER_USER
from ha.pe.model.cluster import Cluster
from ha.remote.io import gnutls
from ha.remote.io.key import KeyFileError, key_path, read_key
from ha.rmd.io.directories import cluster_owner
from ha.root import Root

_CONSEQUENCE = "this node cannot connect to remote nodes"


def connection_findings(root: Root, cluster: Cluster) -> Iterator[Problem]:
    """Yield what is wrong with the key and with GnuTLS, if the cluster has a connection resource."""
    if not any(node.remote is not None and not node.remote.removed for node in cluster.nodes):
        return
    try:
        gnutls.load()
    except gnutls.LibraryError as failure:
        yield error("gnutls", [root.node_name()], _CONSEQUENCE, str(failure))
    yield from key_findings(root)


def key_findings(root: Root) -> Iterator[Problem]:
    """Yield what keeps connectd from using the key, and a warning if every user can read it."""
    path, node = key_path(root), root.node_name()
    try:
        read_key(path)
    except KeyFileError as failure:
        if isinstance(failure.__cause__, FileNotFoundError):
            remedy = "copy it from a host that has it; for the first key of a cluster: ha keys remote"
            yield error("remote-key", [node], f"{_CONSEQUENCE}: the key {path} is missing", remedy)
        elif os.geteuid() == 0 or not isinstance(failure.__cause__, PermissionError):
            yield error("remote-key", [node], f"{_CONSEQUENCE}: {failure}", "copy the key from a host that has it")
        return
    remedy = f"chgrp {CLUSTER_GROUP} {path.parent} {path}; chmod 750 {path.parent}; chmod 640 {path}"
    owner = cluster_owner(root)
    if owner is not None and not _is_readable(path, *owner):
        yield error("remote-key", [node], f"{_CONSEQUENCE}: {CLUSTER_USER} may not read the key {path}", remedy)
    elif path.stat().st_mode & stat.S_IROTH and path.parent.stat().st_mode & stat.S_IXOTH:
        text = f"every user can read the key {path}, which gives root's rights on the remote hosts"
        yield warning("remote-key", [node], text, remedy)


def _is_readable(path: Path, uid: int, gid: int) -> bool:
    needs = ((path.parent.stat(), stat.S_IXOTH), (path.stat(), stat.S_IROTH))
    return all(one.st_mode & bit << (6 if one.st_uid == uid else 3 if one.st_gid == gid else 0) for one, bit in needs)
