# SPDX-License-Identifier: GPL-2.0-or-later
"""`hb_takeover`: take over resource groups from the other node, in haresources mode."""

from __future__ import annotations

import argparse
from collections.abc import Sequence

from ha.cli.compat.handover_request import request_parser, run


def parser() -> argparse.ArgumentParser:
    p = request_parser("hb_takeover", "Take over resource groups from the other node.")
    p.add_argument(
        "--dead", metavar="NODE", help="confirm that the lost node NODE is powered off, and take over its groups"
    )
    return p


def main(argv: Sequence[str] | None = None) -> int:
    return run(parser(), argv)
