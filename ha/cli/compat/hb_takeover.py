# SPDX-License-Identifier: GPL-2.0-or-later
"""`hb_takeover`: take over resource groups from the other node, in haresources mode."""

from __future__ import annotations

import argparse

from ha.cli.compat.handover_request import request_parser, run
from ha.cli.compat.tool_options import tool_main


def parser() -> argparse.ArgumentParser:
    p = request_parser("hb_takeover", "Take over resource groups from the other node.")
    p.add_argument(
        "--dead", metavar="NODE", help="confirm that the lost node NODE is powered off, and take over its groups"
    )
    return p


main = tool_main(parser)(run)
