# SPDX-License-Identifier: GPL-2.0-or-later
"""Stores the result of the slow checks, with its time and a stamp of the files that it was made for."""

from __future__ import annotations

import contextlib
import hashlib
import time
from pathlib import Path

import msgspec

from ha import whole_file
from ha.client.check.finding import Finding
from ha.client.source.cluster_layer import is_corosync
from ha.root import Root


class LastResult(msgspec.Struct, frozen=True):
    checked_at: int
    stamp: str
    findings: list[Finding]


def files_stamp(root: Root) -> str:
    """Return a digest that changes when one of the node's configuration files does."""
    digest = hashlib.sha256()
    paths = [*root.config_dir.glob("*"), *root.supervisor_dir.glob("*")]
    if is_corosync(root):
        paths.append(root.corosync_conf)
    for path in sorted(paths):
        with contextlib.suppress(OSError):  # a dangling link, or deleted meanwhile
            status = path.stat()
            digest.update(repr((path.name, status.st_ino, status.st_ctime_ns)).encode())
    return digest.hexdigest()


def store(root: Root, stamp: str, findings: list[Finding]) -> None:
    """Store the result. Skip it if the run directory is missing or this user may not write there."""
    result = LastResult(int(time.time()), stamp, findings)
    with contextlib.suppress(OSError):
        whole_file.replace(_path(root), msgspec.json.encode(result), mode=0o644, durable=False)


def load(root: Root) -> list[Finding]:
    """Return the stored findings with their time. If the files have changed since, return one warning instead."""
    try:
        result = msgspec.json.decode(_path(root).read_bytes(), type=LastResult)
    except (OSError, msgspec.DecodeError):
        return []
    if result.findings and result.stamp != files_stamp(root):
        text = "the last configuration check found errors, and the node's files have changed since"
        return [Finding("warning", text, "ha config check", "outdated", result.checked_at)]
    return [msgspec.structs.replace(each, checked_at=result.checked_at) for each in result.findings]


def _path(root: Root) -> Path:
    return root.run_dir / "last-check.json"
