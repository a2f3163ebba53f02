# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_attribute`: read and set cluster options, node attributes and defaults.

Options and output are those of Pacemaker, which crmsh, pcs and agents rely on.
"""

from __future__ import annotations

import argparse

from ha.cli.compat.attribute_request import LIFETIMES, run
from ha.cli.compat.tool_options import HIDDEN, ToolParser, tool_main
from ha.cli.render import option_lists
from ha.cli.render.result import add_version, emit
from ha.client.exit_codes import Exit
from ha.client.source.pairs import SECTIONS

PROGRAM = "crm_attribute"


class _Utilization(argparse.Action):
    """The action of -z: select utilization and the nodes section. A later -t or -l overrides the section."""

    def __call__(self, parser: object, namespace: argparse.Namespace, values: object, option: object = None) -> None:
        namespace.utilization, namespace.type = True, "nodes"


class _Promotion(argparse.Action):
    """The action of -p: select a promotion score instead of an earlier --name. A later --name overrides it."""

    def __call__(self, parser: object, namespace: argparse.Namespace, values: object, option: object = None) -> None:
        namespace.promotion, namespace.name = values, None


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Read and set cluster options and node attributes.",
                   ("output", "selections", "command", "additional", "deprecated"))  # fmt: skip
    add_version(p)
    p.add_root()
    p.add_command("query", "-G", "--query", "--get-value", help="print the value (the default)")
    p.add_command("update", "-v", "--update", "--attr-value", metavar="VALUE", help="set the value")
    p.add_command("delete", "-D", "--delete", help="remove the option or attribute")
    p.add_command("delete", "--delete-attr", nargs="?", help=HIDDEN)
    p.add_command("list", "-L", "--list-options", metavar="cluster", help="describe the cluster options")
    p.add_argument("-a", "--all", action="store_true", help="for --list-options: advanced and deprecated ones too")
    p.add_argument("-n", "--name", "--attr-name", help="the option or attribute; without it, --query prints all")
    p.add_argument("-P", "--pattern", metavar="REGEX", help="instead of --name; a change with --node and no "
                   "lifetime takes the transient attributes that match, or else the permanent ones")  # fmt: skip
    p.add_argument("-p", "--promotion", action=_Promotion, nargs="?", const="", metavar="RESOURCE",
                   help="the promotion score")  # fmt: skip
    p.add_argument("-t", "--type", metavar="SECTION", help=", ".join(SECTIONS))
    p.add_argument("-l", "--lifetime", dest="type", choices=_Lifetimes(LIFETIMES),
                   help="of a node attribute; the last of -t and -l counts")  # fmt: skip
    p.add_argument("-N", "--node", metavar="NODE", help="of which node (default: this one)")
    p.add_argument("-U", "--node-uname", dest="node", help=HIDDEN)
    p.add_argument("-s", "--set-name", metavar="ID", help="in this set of attributes")
    p.add_argument("-i", "--id", "--attr-id", metavar="ID", help="the nvpair with this id")
    p.add_argument("-z", "--utilization", action=_Utilization, nargs=0, default=False,
                   help="a utilization attribute of the node")  # fmt: skip
    p.add_argument("-W", "--wait", choices=("no", "local", "cluster"),
                   help="cluster: return when every member has the change, not only this node")  # fmt: skip
    p.add_argument("--score", action="store_true", help='"value++" and "value+=N" increment the value (always on)')
    p.add_argument("-d", "--default", metavar="VALUE", help="for --query: what to print when it is not set")
    p.add_argument("-q", "--quiet", "-Q", action="store_true", help="print the value alone")
    p.add_argument("-!", "--inhibit-policy-engine", action="store_true", help=HIDDEN)
    p.add_output()
    p.add_argument("-V", "--verbose", action="count", default=0)
    return p


class _Lifetimes(tuple[str, ...]):
    """The choices of -l. Help and completion list the lifetimes. The value is checked later, like that of -t."""

    __slots__ = ()

    def __contains__(self, section: object) -> bool:
        return True


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    return _list_options(options) if options.command == "list" else run(options)


def _list_options(options: argparse.Namespace) -> int:
    if options.operand != "cluster":
        error = f"invalid --list-options {options.operand!r}: expected cluster"
        return emit(options, options.request, [], code=Exit.USAGE, errors=[error])
    lines = option_lists.as_lines("cluster", shows_all=options.all) if options.output_as == "text" else []
    return emit(options, options.request, lines, [option_lists.as_element("cluster")])
