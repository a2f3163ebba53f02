# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of crm_mon, and its live display."""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import TextIO

from msgspec.structs import replace

from ha.cib.language.node_names import is_same_node
from ha.cli.compat.crm_mon.background import keep_up_to_date
from ha.cli.compat.crm_mon.changes import changes_of_cluster, changes_of_file
from ha.cli.compat.crm_mon.external_agent import ExternalAgent
from ha.cli.compat.tool_options import tool_main
from ha.cli.option_syntax import Parser
from ha.cli.render.monitor import xml_report
from ha.cli.render.monitor.fences import Fences
from ha.cli.render.monitor.html_report import page
from ha.cli.render.monitor.sections import ALL, DEFAULT, FENCING, SectionError, Sections, chosen
from ha.cli.render.monitor.text_report import counted, report
from ha.cli.render.result import add_version
from ha.cli.render.status_style import Style
from ha.cli.render.status_text import resource_counts
from ha.cli.render.xml_result import XmlResult
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.fence_state import history as fencing_history
from ha.client.source.cib import read_cib
from ha.client.source.cib_choice import chosen_file
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.pending_operations import without_hidden_operations
from ha.client.status.known_state import as_far_as_known
from ha.lib.escaping import printable
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import is_there, view_of
from ha.root import Root, RootError

PROGRAM = "crm_mon"
NAGIOS_CRITICAL = 2
CLEAR_SCREEN = "\033[H\033[J"


def parser() -> argparse.ArgumentParser:
    p = Parser(prog=PROGRAM, description="Show the state of the cluster.", add_help=False)
    p.add_argument("-?", "--help", "--help-all", action="help", help="show this help and exit")
    topics = ("display", "additional", "deprecated", "output")
    p.add_argument(*(f"--help-{topic}" for topic in topics), action="help", help=argparse.SUPPRESS)
    add_version(p)
    p.add_root()
    mode = p.add_argument_group("mode")
    mode.add_argument("-1", "--one-shot", action="store_true", help="show the status once and exit")
    mode.add_argument(
        "-i", "--interval", metavar="TIME", default="5s", help="refresh at least this often (default: 5s)"
    )
    mode.add_argument("-d", "--daemonize", action="store_true", help="keep a file up to date, in the background")
    mode.add_argument("-p", "--pid-file", metavar="FILE", help="with --daemonize: write the process id to FILE")
    mode.add_argument(
        "-E",
        "--external-agent",
        metavar="FILE",
        help="run this program whenever a resource operation completes, with the details in CRM_notify_* environment "
        "variables",
    )
    mode.add_argument(
        "-e",
        "--external-recipient",
        metavar="TEXT",
        default="",
        help="passed to the external agent as CRM_notify_recipient",
    )
    mode.add_argument(
        "-W", "--watch-fencing", action="store_true", help="also run the external agent when a fencing action completes"
    )
    mode.add_argument("-x", "--xml-file", metavar="FILE", help="show this CIB once, not the running cluster")
    mode.add_argument("-s", "--simple-status", action="store_true", help="print one status line, for Nagios")
    output = p.add_argument_group("output")
    output.add_argument("--output-as", choices=["console", "text", "xml", "html", "none"], default="console",
                        type=lambda form: form or "console")  # fmt: skip
    output.add_argument("--output-to", metavar="FILE", default="-")
    output.add_argument("-X", "--as-xml", action="store_true", help="the older XML form: <crm_mon>, without <status>")
    output.add_argument("--xml-legacy", action="store_true", help=argparse.SUPPRESS)
    output.add_argument("--xml-simple-list", "--xml-substitute", action="store_true", help=argparse.SUPPRESS)
    output.add_argument("-h", "--as-html", metavar="FILE", help="the same as --output-as=html --output-to=FILE")
    output.add_argument("--html-title", metavar="TEXT", default="Cluster status", help="for --output-as=html")
    output.add_argument("--html-stylesheet", metavar="URI", default="", help="for --output-as=html")
    output.add_argument("--html-cgi", "-w", "--web-cgi", action="store_true", help="add CGI headers to the HTML")
    output.add_argument("-N", "--disable-ncurses", "--text-fancy", action="store_true", help=argparse.SUPPRESS)
    _add_sections(p.add_argument_group("sections, in the order of the command line"))
    show = p.add_argument_group("show")
    for short, name, text in (
        ("-n", "group-by-node", "group resources by node"),
        ("-r", "inactive", "also show inactive resources"),
        ("-R", "show-detail", "show node ids and individual clone instances"),
        ("-b", "brief", "show only the number of resources of each agent"),
        ("-j", "pending", "show pending operations (always on)"),
    ):
        show.add_argument(short, f"--{name}", action="store_true", help=text)
    show.add_argument("--show-description", action="store_true", help="show the descriptions of resources")
    show.add_argument("--node", metavar="NODE", help="show only this node, or the nodes with this tag")
    show.add_argument("--resource", metavar="ID", help="show only this resource, or the resources with this tag")
    show.add_argument(
        "-m", "--fence-history", nargs="?", const="2", choices=fencing_history.LEVELS, metavar="LEVEL",
        type=lambda level: level or "0",
        help="fencing history: 0 none, 1 failed and pending actions (default without the option), 2 also "
        "successful ones (default without LEVEL), 3 everything",
    )  # fmt: skip
    show.add_argument("-V", "--verbose", action="count", default=0)
    show.add_argument("-Q", "--quiet", action="store_true", help="leave out the times in the summary")
    return p


class _TimingDetails(argparse.Action):
    """The action of --timing-details. It includes the operations in order, so a later --exclude overrides it."""

    def __call__(self, parser: object, namespace: argparse.Namespace, values: object, option: object = None) -> None:
        namespace.timing_details = True
        namespace.changes = [*namespace.changes, (True, "operations")]


def _add_sections(group: argparse._ArgumentGroup) -> None:
    """Add the options that select sections. Each appends (is included, section names) to `changes`."""
    group.add_argument("-I", "--include", dest="changes", action="append", metavar="NAMES", default=[],
                       type=lambda names: (True, names), help="all, none, default, summary, fencing, "
                       f"{', '.join(sorted(ALL))}; separated by commas")  # fmt: skip
    group.add_argument("-U", "--exclude", dest="changes", action="append", metavar="NAMES",
                       type=lambda names: (False, names), help="sections to leave out")  # fmt: skip
    for short, name, part, text in (
        ("-f", "failcounts", "failcounts", "fail counts"),
        ("-o", "operations", "failcounts,operations", "the operation history"),
        ("-c", "tickets", "tickets", "tickets"),
        ("-A", "show-node-attributes", "attributes", "node attributes"),
    ):
        group.add_argument(short, f"--{name}", dest="changes", action="append_const", const=(True, part), help=text)
    group.add_argument("-t", "--timing-details", action=_TimingDetails, nargs=0, default=False,
                       help="the operation history with times")  # fmt: skip
    group.add_argument("-D", "--hide-headers", dest="changes", action="append_const", const=(False, "summary"),
                       help="no summary")  # fmt: skip
    group.add_argument("-L", "--neg-locations", dest="changes", action="append", nargs="?", const=(True, "bans"),
                       type=lambda prefix: (True, f"bans:{prefix}"), metavar="PREFIX",
                       help="location constraints that ban resources")  # fmt: skip


def sections_of(options: argparse.Namespace, form: str) -> Sections:
    """Return the sections and style that the options select. Raises SectionError.

    --node and --resource are applied later, because they may name tags, which only the CIB can resolve.
    """
    implied = [(False, "times")] if options.quiet else []
    if options.fence_history == "0" or options.watch_fencing:
        implied.append((False, "fencing"))
    elif options.fence_history in ("2", "3"):
        implied.append((True, "fencing"))
    parts, bans = chosen(ALL if form == "xml" else DEFAULT, [*implied, *options.changes])
    return Sections(
        parts=parts,
        style=Style(
            inactive=options.inactive or form == "xml",
            detail=options.show_detail,
            description=options.show_description or (options.show_detail and form == "xml"),
        ),
        group_by_node=options.group_by_node,
        brief=options.brief,
        timing=options.timing_details,
        bans=bans,
    )


def filter_sections(sections: Sections, options: argparse.Namespace, cluster: Cluster) -> Sections:
    """Return `sections` restricted to --node and --resource. Each may name one object or a tag."""
    if options.node is None and options.resource is None:
        return sections
    nodes = resources = None
    if options.node not in (None, "*"):
        tagged = cluster.tags.get(options.node, ())
        nodes = frozenset(
            node.name for node in cluster.nodes if is_same_node(node.name, options.node) or node.id in tagged
        )
    if options.resource not in (None, "*"):
        resources = frozenset({options.resource, *cluster.tags.get(options.resource, ())})
    return replace(sections, style=replace(sections.style, nodes=nodes, resources=resources))


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    try:
        interval_s = parse_duration(options.interval)
    except DurationError as error:
        return _bad_usage(f"--interval: {error}")
    form = "xml" if options.as_xml else "html" if options.as_html or options.html_cgi else options.output_as
    try:
        options.sections = sections_of(options, form)
        root = Root.choose(options.root)
    except (RootError, SectionError) as error:
        return _bad_usage(str(error))
    if options.external_agent and not os.access(options.external_agent, os.X_OK):
        return _bad_usage(f"invalid --external-agent {options.external_agent!r}: expected an executable file")
    if options.xml_file is not None:
        os.environ["CIB_file"] = options.xml_file
        os.environ.pop("CIB_shadow", None)
        options.one_shot = True
    agent = options.external_agent
    options.caller = ExternalAgent(os.path.abspath(agent), options.external_recipient) if agent else None
    if options.simple_status:
        return simple_status(root)
    if options.daemonize:
        if (options.as_html or options.output_to) == "-" and not options.external_agent:
            return _bad_usage("--daemonize needs --as-html=FILE, --output-to=FILE or --external-agent")
        keep_up_to_date(root, options.pid_file, interval_s, lambda: show_once(root, options, form))
    is_once = options.one_shot or options.output_to != "-"
    if form == "console" and not is_once and (chosen_file() is None or sys.stdout.isatty()):
        with suppress(KeyboardInterrupt):
            watch(root, options, interval_s)
        return Exit.OK
    return show_once(root, options, form)


def _bad_usage(text: str) -> int:
    print(f"{PROGRAM}: {text}", file=sys.stderr)
    return Exit.USAGE


def fences_of(root: Root, options: argparse.Namespace) -> Fences:
    """Fetch the fencing history from stonithd if it is shown or watched, and pass new events to the external agent."""
    is_watched = options.watch_fencing and options.caller is not None
    if chosen_file() is not None or not (is_watched or options.sections.parts & FENCING):
        return Fences()
    fences = Fences.ask(root)
    if is_watched and fences.events is not None:
        options.caller.on_fencing_events(fences.events)
    return fences


def read_cluster(root: Root, options: argparse.Namespace) -> Cluster:
    """Read the cluster's current state, and pass new results to the external agent. Raises SourceError, CibError."""
    cluster = view_of(read_cib(root, PROGRAM), int(time.time()))
    if options.caller is not None:
        options.caller.on_cluster(cluster)
    return without_hidden_operations(as_far_as_known(root, cluster))


def show_once(root: Root, options: argparse.Namespace, form: str) -> int:
    code, errors, cluster = Exit.OK, [], None
    try:
        options.origin = root.node_name() if form == "xml" and chosen_file() is None else ""
        cluster = read_cluster(root, options)
    except SourceError as error:
        code, errors = error.code, [str(error)]
    except (CibError, RootError) as error:
        code, errors = Exit.DATA_ERROR, [str(error)]
    fences = fences_of(root, options) if cluster is not None else Fences()
    target = options.as_html or options.output_to
    try:
        if target == "-":
            print_result(sys.stdout, cluster, options, form, code, errors, fences)
        else:
            with open(target, "w") as out:
                print_result(out, cluster, options, form, code, errors, fences)
    except BrokenPipeError:
        raise  # ha.cli.entry handles a closed pipe
    except OSError as error:
        print(f"{PROGRAM}: {target}: {error.strerror}", file=sys.stderr)
        return Exit.CANNOT_CREATE
    if form != "xml" or _is_legacy(options):
        for text in errors:
            print(f"{PROGRAM}: {printable(text)}", file=sys.stderr)
    return code


def print_result(
    out: TextIO, cluster: Cluster | None, options: argparse.Namespace, form: str, code: int,
    errors: list[str], fences: Fences,
) -> None:  # fmt: skip
    sections = options.sections if cluster is None else filter_sections(options.sections, options, cluster)
    if form == "xml":
        result = XmlResult(options.request)
        if cluster is not None:
            xml_report.report(result.root, cluster, sections, fences, options.origin)
        out.write(xml_report.legacy(result.root) if _is_legacy(options) else result.finish(code, errors))
    elif form == "html" and cluster is not None:
        if options.html_cgi:
            print("Content-Type: text/html\n", file=out)
        refresh_s = round(parse_duration(options.interval)) if options.daemonize else 0
        for line in page(_text(cluster, sections, options, fences), title=options.html_title,
                         stylesheet=options.html_stylesheet, refresh_s=refresh_s):  # fmt: skip
            print(line, file=out)
    elif form != "none" and cluster is not None:
        for line in _text(cluster, sections, options, fences):
            print(line, file=out)


def _is_legacy(options: argparse.Namespace) -> bool:
    return bool(options.as_xml or options.xml_legacy)


def _text(cluster: Cluster, sections: Sections, options: argparse.Namespace, fences: Fences) -> Iterator[str]:
    return report(cluster, sections, fences.lines(sections.parts, is_full=options.fence_history == "3"))


def simple_status(root: Root) -> int:
    """Print a one-line status for Nagios. Return 0 if all nodes are online, 1 if not, and 2 without a CIB."""
    try:
        cluster = as_far_as_known(root, view_of(read_cib(root, PROGRAM), int(time.time())))
    except (SourceError, CibError) as error:
        print(f"CLUSTER CRIT: {printable(str(error))}")
        return NAGIOS_CRITICAL
    offline = [printable(node.name) for node in cluster.nodes if not is_there(node)]
    standby = [node.name for node in cluster.nodes if node.online and node.standby]
    maintenance = [node for node in cluster.nodes if node.online and node.maintenance and not node.standby]
    if cluster.dc is None or offline:
        complaints = [" ".join(f"offline node: {name}" for name in offline)] if offline else []
        print(f"CLUSTER WARN: {', '.join(['No DC'] * (cluster.dc is None) + complaints)}")
        return Exit.ERROR if chosen_file() is None else Exit.OK
    facts = [f"{counted(len(cluster.nodes) - len(standby) - len(maintenance), 'node')} online"]
    if standby:
        facts.append(counted(len(standby), "standby node"))
    if maintenance:
        facts.append(counted(len(maintenance), "maintenance node"))
    facts.append(f"{counted(resource_counts(cluster)[0], 'resource instance')} configured")
    print(f"CLUSTER OK: {', '.join(facts)}")
    return Exit.OK


def watch(root: Root, options: argparse.Namespace, interval_s: float) -> None:
    """Redraw the status after each CIB change, and at least every `interval_s`, until interrupted."""
    path = chosen_file()
    for trouble in changes_of_cluster(root, interval_s) if path is None else changes_of_file(path, interval_s):
        if trouble:
            print(f"{CLEAR_SCREEN}{PROGRAM}: {trouble}", flush=True)
        else:
            draw(root, options)


def draw(root: Root, options: argparse.Namespace) -> None:
    try:
        cluster = read_cluster(root, options)
        fences = fences_of(root, options)
        text = "\n".join(_text(cluster, filter_sections(options.sections, options, cluster), options, fences))
    except (SourceError, CibError) as error:
        text = printable(f"{PROGRAM}: {error}")
    print(f"{CLEAR_SCREEN}{text}", flush=True)
