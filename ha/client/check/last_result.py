# SPDX-License-Identifier: GPL-2.0-or-later
"""Stores the result of the slow checks, with its time and a stamp of the files that it was made for."""

from __future__ import annotations

import contextlib
import hashlib
import time
from pathlib import Path

import msgspec

from ha.client.problems import Problem, Severity, problem, told_apart, warning
from ha.client.source.cluster_layer import is_corosync
from ha.lib import whole_file
from ha.root import Root


class StoredProblem(msgspec.Struct, frozen=True):
    """A problem in the form that all releases read. Release 0.3.0 and earlier store no subjects."""

    weight: Severity
    what: str
    remedy: str = ""
    code: str = ""
    subjects: tuple[str, ...] = ()


class LastResult(msgspec.Struct, frozen=True):
    checked_at: int
    stamp: str
    findings: list[StoredProblem]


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


def store(root: Root, stamp: str, findings: list[Problem]) -> None:
    """Store the result. Skip it if the run directory is missing or this user may not write there."""
    stored = [StoredProblem(each.severity, each.text, each.remedy, each.code, each.subjects) for each in findings]
    result = LastResult(int(time.time()), stamp, stored)
    with contextlib.suppress(OSError):
        whole_file.replace(_path(root), msgspec.json.encode(result), mode=0o644, durable=False)


def load(root: Root) -> list[Problem]:
    """Return the stored findings with their time. If the files have changed since, return one warning instead."""
    if (result := _read(root)) is None:
        return []
    found = [_problem_of(root.node_name(), each) for each in result.findings]
    if found and result.stamp != files_stamp(root):
        text = "the last configuration check found errors, and the node's files have changed since"
        found = [warning("outdated", [root.node_name()], text, "ha config check")]
    return [msgspec.structs.replace(each, checked_at_s=result.checked_at) for each in told_apart(found)]


def forget_repaired(root: Root, stamp: str) -> None:
    """Drop the stored findings after a check that has passed, unless one is the tie-breaker's, which it has skipped."""
    found = [] if (result := _read(root)) is None else result.findings
    if found and all(each.code != "tie-breaker" for each in found):
        store(root, stamp, [])


def _read(root: Root) -> LastResult | None:
    try:
        return msgspec.json.decode(_path(root).read_bytes(), type=LastResult)
    except (OSError, msgspec.DecodeError):
        return None


def _problem_of(node: str, stored: StoredProblem) -> Problem:
    subjects = stored.subjects or (node, _verdict_by_release_0_3(stored))
    return problem(stored.weight, stored.code or "link-invalid", subjects, stored.what, stored.remedy)


def _verdict_by_release_0_3(stored: StoredProblem) -> str:
    """Return the tie-breaker's verdict, which that release has only in the sentence, or "" for another problem."""
    named = (each for each in ("unsafe", "unproven") if stored.what.startswith(f"the tie-breaker is {each}"))
    return next(named, "proven") if stored.code == "tie-breaker" else ""


def _path(root: Root) -> Path:
    return root.run_dir / "last-check.json"
