# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks which disks cannot be written, since the CIB does not record this."""

from __future__ import annotations

from ha.cib.msg import GetStorage, Storage
from ha.client.source.optional import try_ask
from ha.root import Root


def cib_errors(root: Root) -> dict[str, str]:
    """Return the error of each node that cannot write the CIB. Return none without a running cib worker."""
    answer = try_ask(root, "cib", GetStorage(request_id="disks"), Storage)
    return {} if answer is None else answer.failing
