# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks which disks cannot be written, since the CIB does not record this."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.msg import GetStorage, Storage
from ha.client.source.cib import chosen_file
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_000


def cib_errors(root: Root) -> dict[str, str]:
    """Return the error of each node that cannot write the CIB. Return none without a running cib worker."""
    try:
        with Connection.open(root, "cib", program="ha", timeout_ms=ANSWER_TIMEOUT_MS) as cib:
            answer = cib.ask(GetStorage(request_id=cib.new_request_id()), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return {}
    return answer.failing if isinstance(answer, Storage) else {}


def disk_findings(root: Root) -> Iterator[tuple[str, str]]:
    """Yield (problem, remedy) for each node that cannot write the CIB."""
    for node, reason in sorted(cib_errors(root).items()) if chosen_file() is None else ():
        yield (
            f"{node} cannot write the CIB to its disk: {reason}",
            f"free disk space on {node}, or mount the disk writable; until then only the other nodes store changes",
        )
