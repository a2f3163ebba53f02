# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports nodes that cannot write the CIB to disk. The cib worker is asked, since the CIB does not record this."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.msg import GetStorage, Storage
from ha.client.source.cib import chosen_file
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_000


def disk_findings(root: Root) -> Iterator[tuple[str, str]]:
    """Yield (problem, remedy) for each node with a failing disk. Yield nothing without a running cib worker."""
    if chosen_file() is not None:
        return
    try:
        with Connection.open(root, "cib", program="ha", timeout_ms=ANSWER_TIMEOUT_MS) as cib:
            answer = cib.ask(GetStorage(request_id=cib.new_request_id()), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return
    for node, reason in sorted(answer.failing.items()) if isinstance(answer, Storage) else ():
        yield (
            f"{node} cannot write the CIB to its disk: {reason}",
            f"free disk space on {node}, or mount the disk writable; until then only the other nodes store changes",
        )
