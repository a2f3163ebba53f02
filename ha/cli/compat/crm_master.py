# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_master`: show, set or delete a resource's promotion score on this node. Resource agents call it."""

from __future__ import annotations

import argparse
import os
import sys

from ha.cli.compat.attribute_request import run_on_attribute
from ha.cli.compat.tool_options import ToolParser, tool_main
from ha.cli.render.result import add_version
from ha.client.exit_codes import Exit

PROGRAM = "crm_master"


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Show, set or delete a resource's promotion score.", usage_code=Exit.ERROR)
    add_version(p)
    p.add_root()
    p.add_command("query", "-G", "--query", "--get-value", help="print the score (the default)")
    p.add_command("update", "-v", "--update", "--attr-value", metavar="SCORE")
    p.add_command("delete", "-D", "--delete", "--delete-attr")
    p.add_argument("-r", "--resource", metavar="ID", help="default: OCF_RESOURCE_INSTANCE, which agents have")
    p.add_argument("-N", "--node", "-U", "--uname", metavar="NODE", help="default: this node")
    p.add_argument("-l", "--lifetime", metavar="reboot|forever", default="forever", help="default: forever")
    p.add_argument("-q", "--quiet", "-Q", action="store_true", help="print the value alone")
    p.add_argument("-i", "--id", "--attr-id", metavar="ID", help="the id of the nvpair")
    p.add_argument("-V", "--verbose", action="count", default=0)
    return p


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    """Run crm_master. The exit codes are those of crm_attribute, except 1 for bad usage, as in Pacemaker."""
    resource = os.environ.get("OCF_RESOURCE_INSTANCE") if options.resource is None else options.resource
    if not resource:
        print(
            f"{PROGRAM}: name the resource with --resource (agents have it in OCF_RESOURCE_INSTANCE)", file=sys.stderr
        )
        return Exit.ERROR
    return run_on_attribute(PROGRAM, options, f"master-{resource}", options.lifetime, options.command or "query")
