# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of crm_resource."""

from __future__ import annotations

import argparse
import importlib
import os
from collections.abc import Callable
from contextlib import redirect_stdout

from ha import __version__
from ha.cli.compat.crm_resource.session import PROGRAM, CommandError, Session
from ha.cli.compat.tool_options import tool_main
from ha.cli.option_syntax import Parser
from ha.cli.render.people import echo
from ha.cli.render.result import emit
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit, words
from ha.client.source.cib import catch_up
from ha.root import Root, RootError

Handler = Callable[[Session], int | None]
"""Returns the exit code, or None for success. It may also raise ClientError."""

RUNS_AGENT = ("validate", "force_start", "force_stop", "force_check", "force_promote", "force_demote")

COMMANDS: dict[str, tuple[str, str]] = {
    "list": ("listing", "list_resources"),
    "list_raw": ("listing", "list_raw"),
    "list_cts": ("listing", "list_raw"),
    "locate": ("listing", "locate"),
    "query_xml": ("listing", "query_xml"),
    "query_xml_raw": ("listing", "query_xml"),
    "list_operations": ("listing", "list_operations"),
    "list_all_operations": ("listing", "list_operations"),
    "constraints": ("relations", "list_constraints"),
    "stack": ("relations", "list_constraints"),
    "list_standards": ("agents", "list_standards"),
    "list_ocf_providers": ("agents", "list_ocf_providers"),
    "list_ocf_alternatives": ("agents", "list_alternatives"),
    "list_agents": ("agents", "list_agents"),
    "show_metadata": ("agents", "show_metadata"),
    "list_options": ("agents", "list_options"),
    "get_parameter": ("parameters", "get_parameter"),
    "set_parameter": ("parameters", "set_parameter"),
    "delete_parameter": ("parameters", "delete_parameter"),
    "get_property": ("parameters", "get_property"),
    "set_property": ("parameters", "set_property"),
    "move": ("constraints", "move"),
    "ban": ("constraints", "ban"),
    "clear": ("constraints", "clear"),
    "cleanup": ("operations", "forget"),
    "refresh": ("operations", "forget"),
    "delete": ("operations", "delete"),
    "fail": ("operations", "fail"),
    "restart": ("restart", "restart"),
    "wait": ("operations", "wait"),
    "why": ("why", "why"),
    "digests": ("digests", "digests"),
    **dict.fromkeys(RUNS_AGENT, ("manual", "run")),
}
"""Option -> the module and the function that carry it out. A call loads only that module."""

SILENT = (
    "set_parameter", "delete_parameter", "set_property", "move", "ban", "clear", "cleanup", "refresh", "delete", "fail",
    "restart", "wait",
)  # fmt: skip
"""The commands whose XML result is their exit code and `Session.results`."""
IN_XML = ("digests", *RUNS_AGENT, *SILENT)
"""The commands that need no element from `in_xml`, because they print their own XML or none."""
IGNORES_NAMES = (
    "list", "list_raw", "list_cts", "list_standards", "list_ocf_providers", "list_ocf_alternatives", "list_agents",
    "show_metadata", "list_options", "wait",
)  # fmt: skip
"""The commands that do not look up --resource or --node."""


def parser() -> argparse.ArgumentParser:
    p = Parser(prog="crm_resource", description="Query and control the cluster's resources.")
    p.set_alternatives(COMMANDS)
    p.add_argument("--version", "-$", action="version", version=f"crm_resource (Heartbeat) {__version__}")
    p.add_root()
    p.add_argument("-x", "--xml-file", metavar="FILE", help="look at this CIB, not at the running cluster")
    look = p.add_argument_group("look")
    for name, short, text in (
        ("list", "-L", "all resources and their states"),
        ("list-raw", "-l", "the ids of all resource instances"),
        ("list-cts", "-c", argparse.SUPPRESS),
        ("locate", "-W", "where --resource runs"),
        ("query-xml", "-q", "the definition of --resource, templates merged in"),
        ("query-xml-raw", "-w", "the definition of --resource as configured"),
        ("list-operations", "-O", "operations since the last start, of --resource and --node if given"),
        ("list-all-operations", "-o", "the same with the earlier operations"),
        ("constraints", "-a", "the constraints that tie --resource, and what is tied to it"),
        ("stack", "-A", "the same, along the whole chain of colocations"),
        ("why", "-Y", "why resources are where they are, or not running"),
        ("list-standards", None, "the classes of agents"),
        ("list-ocf-providers", None, "the providers of OCF agents"),
    ):
        look.add_argument(*([short] if short else []), f"--{name}", action="store_true", help=text)
    look.add_argument(
        "--recursive",
        action="store_true",
        help="for --constraints: as --stack; for --meta --set-parameter: colocated resources too",
    )
    look.add_argument("--list-ocf-alternatives", metavar="TYPE", help="the providers that have agent TYPE")
    look.add_argument("--list-agents", metavar="CLASS[:PROVIDER]", help="the agents of a class")
    look.add_argument("--show-metadata", metavar="CLASS[:PROVIDER]:TYPE", help="an agent's meta-data")
    look.add_argument("--list-options", choices=("primitive", "fencing"),
                      help="the meta-attributes of primitives, or the parameters of every fence device")  # fmt: skip
    look.add_argument("--all", action="store_true", help="for --list-options: the advanced ones too")
    _parameter_options(p)
    _command_options(p)
    _check_options(p)
    _output_options(p)
    return p


def _parameter_options(p: argparse.ArgumentParser) -> None:
    group = p.add_argument_group("parameters of --resource")
    group.add_argument("-g", "--get-parameter", metavar="NAME")
    group.add_argument("-p", "--set-parameter", metavar="NAME", help="needs --parameter-value")
    group.add_argument("-d", "--delete-parameter", metavar="NAME")
    group.add_argument("-v", "--parameter-value", metavar="VALUE")
    group.add_argument("-m", "--meta", action="store_true", help="of its meta-attributes")
    group.add_argument("-z", "--utilization", action="store_true", help="of its utilization")
    group.add_argument("--element", action="store_true", help="of the attributes of its XML element: description ...")
    group.add_argument("-s", "--set-name", metavar="ID", help="in the set of this id")
    group.add_argument("-i", "--nvpair", metavar="ID", help="in the nvpair of this id")
    group.add_argument("-G", "--get-property", metavar="NAME", help="an attribute of its definition: class, type ...")
    group.add_argument("-S", "--set-property", metavar="NAME", help="needs --parameter-value and --resource-type")


def _command_options(p: argparse.ArgumentParser) -> None:
    group = p.add_argument_group("commands")
    for name, short, text in (
        ("move", "-M", "make --resource prefer --node, or leave the node it runs on"),
        ("ban", "-B", "keep --resource away from --node, or from the node it runs on"),
        ("clear", "-U", "drop what --move and --ban left"),
        ("cleanup", "-C", "forget failures of --resource (all, if none is named) and probe again"),
        ("refresh", "-R", "forget all history of --resource and probe again"),
        ("fail", "-F", "make the cluster believe that --resource failed on --node"),
        ("restart", None, "stop --resource and what depends on it, then start them again"),
        ("wait", None, "wait until the cluster has nothing left to do"),
        ("delete", "-D", "take --resource, of --resource-type, out of the configuration"),
    ):
        group.add_argument(*([short] if short else []), f"--{name}", action="store_true", help=text)
    for operation in ("start", "stop", "promote", "demote"):
        text = f"run the agent's {operation} of --resource on this node, bypassing the cluster"
        group.add_argument(f"--force-{operation}", action="store_true", help=text)
    group.add_argument("--force-check", nargs="?", const="", metavar="LEVEL", help="the same with its monitor")
    group.add_argument("-r", "--resource", metavar="ID")
    group.add_argument("-N", "--node", metavar="NODE")
    group.add_argument("-H", "--host-uname", dest="node", help=argparse.SUPPRESS)
    group.add_argument("-u", "--lifetime", metavar="DURATION", help="for --move and --ban: until then only (PT5M, 1h)")
    group.add_argument("--promoted", "--master", action="store_true", help="for --move and --ban: in the promoted role")
    group.add_argument("-e", "--expired", action="store_true", help="for --clear: only what is over")
    group.add_argument(
        "-t", "--resource-type", metavar="ELEMENT", help="for --delete and --set-property: primitive, group, clone ..."
    )
    group.add_argument("-n", "--operation", metavar="NAME", help="for --cleanup: of this operation only")
    group.add_argument("-I", "--interval", metavar="DURATION", help="for --cleanup: of this interval only")
    group.add_argument("-T", "--timeout", metavar="DURATION", help="for --wait, --restart and --force-*")
    group.add_argument("-f", "--force", action="store_true",
                       help="act on exactly --resource, not on its group or clone; "
                       "--move also bans the current node; --force-start ignores that it runs")  # fmt: skip


def _check_options(p: argparse.ArgumentParser) -> None:
    group = p.add_argument_group("checks")
    group.add_argument("--validate", nargs="?", const="", metavar="LEVEL",
                       help="have the agent of --resource, or --agent with --option, check its parameters")  # fmt: skip
    group.add_argument("--class", dest="agent_class", metavar="CLASS", help="for --validate and --force-*")
    group.add_argument("--agent", metavar="TYPE", help="with --class, instead of --resource")
    group.add_argument("--provider", default="", metavar="PROVIDER", help="with --class ocf")
    group.add_argument("--option", action="append", default=[], metavar="NAME=VALUE", help="a parameter of --agent")
    group.add_argument("--digests", action="store_true",
                       help="the hashes by which a changed definition of --resource on --node is noticed")  # fmt: skip
    group.add_argument("overrides", nargs="*", metavar="NAME=VALUE",
                       help="for --digests, --validate and --force-*: as if it were configured so")  # fmt: skip


def _output_options(p: argparse.ArgumentParser) -> None:
    group = p.add_argument_group("output")
    group.add_argument("--output-as", choices=("text", "xml", "none"), default="text")
    group.add_argument("--output-to", metavar="FILE", default="-", help='"-" is standard output')
    group.add_argument("-Q", "--quiet", action="store_true")
    group.add_argument("-V", "--verbose", action="count", default=0)
    group.add_argument("--text-fancy", "--xml-simple-list", "--xml-substitute", action="store_true",
                       help=argparse.SUPPRESS)  # fmt: skip
    topics = ("all", "queries", "commands", "locations", "advanced", "additional", "output")
    p.add_argument("-?", *(f"--help-{topic}" for topic in topics), action="help", help=argparse.SUPPRESS)


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    target = os.devnull if options.output_as == "none" else options.output_to
    if target == "-":
        return _run(options)
    options.output_to = "-"
    try:
        with open(target, "w") as file, redirect_stdout(file):
            return _run(options)
    except OSError as error:
        echo(f"crm_resource: {error.filename or target}: {error.strerror}", err=True)
        return Exit.CANNOT_CREATE


def _checked_command(options: argparse.Namespace) -> str:
    """Return the command. Raises CommandError if an option does not fit it."""
    order = next((name for name in COMMANDS if getattr(options, name) not in (None, False)), "list")
    names_agent = bool(options.agent_class or options.agent or options.provider)
    if options.overrides and order not in ("digests", *RUNS_AGENT):
        fault = f"{options.overrides[0]!r} belongs to no option"
    elif names_agent and options.resource:
        fault = "--resource cannot be used with --class, --agent and --provider"
    elif names_agent and order not in RUNS_AGENT:
        fault = "--class, --agent and --provider are for --validate and --force-* only"
    elif options.element and (options.meta or options.utilization):
        fault = "--element cannot be used with --meta or --utilization"
    elif options.expired and order != "clear":
        fault = "--expired needs --clear"
    elif options.xml_file is not None and order in SILENT:
        fault = "--xml-file is for queries; to change a file, name it in CIB_file"
    else:
        return order
    raise CommandError(Exit.USAGE, fault)


def _refuse_empty_names(options: argparse.Namespace) -> None:
    """Raise CommandError for an empty --resource or --node, so that an unset variable does not select all of them."""
    if options.order in IGNORES_NAMES:
        return
    for option in ("resource", "node"):
        if getattr(options, option) == "":
            raise CommandError(Exit.NO_SUCH_OBJECT, f"--{option} is empty: name a {option}, or leave the option out")


def _handler(name: str) -> Handler:
    module, function = COMMANDS[name]
    handler: Handler = getattr(importlib.import_module(f"{__package__}.{module}"), function)
    return handler


def _run(options: argparse.Namespace) -> int:
    try:
        name = options.order = _checked_command(options)
        _refuse_empty_names(options)
        if options.xml_file is not None:
            os.environ["CIB_file"] = options.xml_file
            os.environ.pop("CIB_shadow", None)
        session = Session(Root.choose(options.root), options)
        if name in SILENT:
            catch_up(session.root, PROGRAM)
        if options.output_as == "xml" and name not in IN_XML:
            from ha.cli.compat.crm_resource.in_xml import FORMS  # only XML output needs it

            return emit(options, options.request, [], [FORMS[name](session)])
        code = _handler(name)(session) or Exit.OK
        if options.output_as == "xml" and name in SILENT:
            return emit(options, options.request, [], session.results)
        return code
    except ClientError as error:
        code, text = error.code, str(error)
    except RootError as error:
        code, text = Exit.DATA_ERROR, str(error)
    if options.output_as == "xml":
        return emit(options, options.request, [], code=code, errors=[text])
    echo(f"crm_resource: {text}", err=True)
    if code != Exit.USAGE:
        echo(f"Error performing operation: {words(code)}", err=True)
    return code
