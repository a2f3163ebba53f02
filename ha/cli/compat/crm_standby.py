# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_standby`: put a node into standby, or take it out."""

from __future__ import annotations

import argparse
import contextlib
import io

from ha.cli.compat.attribute_request import run_on_attribute
from ha.cli.compat.tool_options import HIDDEN, ToolParser, tool_main
from ha.cli.render.result import add_version
from ha.client.exit_codes import Exit

PROGRAM = "crm_standby"


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Take a node out of service (standby), or back.", usage_code=Exit.ERROR)
    add_version(p)
    p.add_root()
    p.add_command("query", "-G", "--query", "--get-value", help="print whether it is in standby (the default)")
    p.add_command("update", "-v", "--update", "--attr-value", metavar="on|off", nargs="?", const="on")
    p.add_command("delete", "-D", "--delete", "--delete-attr", help="back into service")
    p.add_argument("-N", "--node", help="which node (default: this one)")
    p.add_argument("-U", "--uname", dest="node", help=HIDDEN)
    p.add_argument("-l", "--lifetime", type=str.lower, choices=["reboot", "forever", "status", "nodes"],
                   metavar="reboot|forever", help="default: forever to set, both to query and delete")  # fmt: skip
    p.add_argument("-i", "--id", "--attr-id", metavar="ID", help="the id of the nvpair")
    p.add_argument("-q", "--quiet", "-Q", action="store_true", help="print the value alone")
    p.add_argument("-V", "--verbose", action="count", default=0)
    return p


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    options.node = options.node or None  # unlike crm_attribute, Pacemaker's script takes "" for the local node
    if options.command == "update":
        return _call(options, options.lifetime or "forever", "update")
    if options.command == "delete":
        if options.lifetime:
            return _call(options, options.lifetime, "delete")
        return _call(options, "forever", "delete") or _call(options, "reboot", "delete")
    lifetime = options.lifetime or ("reboot" if _lacks_permanent_value(options) else "forever")
    return _call(options, lifetime, "query", default="off")


def _lacks_permanent_value(options: argparse.Namespace) -> bool:
    """Return True if the node has no permanent standby attribute. Other errors are left to the following query."""
    with contextlib.redirect_stderr(io.StringIO()):
        return _call(options, "forever", "query", output_as="none") == Exit.NO_SUCH_OBJECT


def _call(
    options: argparse.Namespace, lifetime: str, command: str, *, default: str | None = None, output_as: str = "text"
) -> int:
    return run_on_attribute(PROGRAM, options, "standby", lifetime, command, default=default, output_as=output_as)
