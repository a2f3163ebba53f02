# SPDX-License-Identifier: GPL-2.0-or-later
"""The files in which heartbeat keeps the nodes that the cluster agreed on at run time: hostcache and delhostcache.

One line a node: name, uuid, weight, site, with tabs between them, as in Heartbeat 3.0.6. The uuid is 0 for a node that
was not heard yet; we know no sites.
"""

from __future__ import annotations

from collections.abc import Mapping

HOSTCACHE, DELHOSTCACHE = "hostcache", "delhostcache"

NO_UUID = bytes(16)


def encode(weights: Mapping[str, int], uuids: Mapping[str, bytes]) -> bytes:
    return "".join(
        f"{name}\t{_text(uuids.get(name) or NO_UUID)}\t{weight}\t\n" for name, weight in sorted(weights.items())
    ).encode()


def decode(data: bytes) -> list[str]:
    """Return the names. Raises ValueError for an invalid file."""
    lines = data.decode("utf-8").splitlines()
    names = [line.split("\t")[0] for line in lines if line]
    if not all(len(line.split("\t")) == 4 for line in lines if line) or not all(names):
        raise ValueError("not a line of name, uuid, weight and site for each node")
    return names


def _text(uuid: bytes) -> str:
    digits = uuid.hex()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
