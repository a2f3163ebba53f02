# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of a machine in FIPS mode. Those of the keys are with authkeys and corosync.conf."""

from __future__ import annotations

import sys
from collections.abc import Iterator

from ha.client.problems import Problem, warning
from ha.lib import proc
from ha.lib.crypto import checksum, fips
from ha.root import Root


def fips_findings(root: Root) -> Iterator[Problem]:
    if proc.has_booted_in_fips_mode() and not fips.is_enabled():
        text = f"the kernel is in FIPS mode, but the OpenSSL of {sys.executable} is not: "
        text += "this node does not encrypt with a validated library"
        remedy = "install Heartbeat with the distribution's Python, and activate OpenSSL's FIPS provider"
        yield warning("fips", [root.node_name(), "library"], text, remedy)
    if checksum.IS_SLOW:
        text = "neither Python nor OpenSSL offers the CIB's checksum in FIPS mode, so a slow substitute computes it: "
        text += "with a CIB of more than 300 kB, workers may miss their deadlines"
        remedy = "update OpenSSL to release 3.2 or later, then run: systemctl reload heartbeat"
        yield warning("fips", [root.node_name(), "checksum"], text, remedy)
