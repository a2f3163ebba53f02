# SPDX-License-Identifier: GPL-2.0-or-later
"""`hb_standby`: hand resource groups over to the other node, in haresources mode."""

from __future__ import annotations

import argparse

from ha.cli.compat.handover_request import request_parser, run
from ha.cli.compat.tool_options import tool_main


def parser() -> argparse.ArgumentParser:
    return request_parser("hb_standby", "Hand resource groups over to the other node.")


main = tool_main(parser)(run)
