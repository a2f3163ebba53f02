# SPDX-License-Identifier: GPL-2.0-or-later
"""Define and validate the options of crm_simulate."""

from __future__ import annotations

import argparse

from msgspec import Struct

from ha.cib.language.xml_text import is_xml
from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import add_version

PROGRAM = "crm_simulate"
MAX_EVENT_CHARACTERS = 1024
"""The longest node name, ticket name or OPSPEC that is accepted."""
_HELP_GROUPS = ("operations", "synthetic", "artifact", "source", "output")
_EVENTS = (
    "node_up", "node_down", "node_fail", "op_inject", "op_fail", "ticket_grant", "ticket_revoke", "ticket_standby",
    "ticket_activate",
)  # fmt: skip


class Shown(Struct, frozen=True, kw_only=True):
    """The optional sections of a status, besides nodes and resources."""

    attributes: bool
    failcounts: bool


class BadOption(ValueError):
    """An option's value is invalid. The message is for the operator."""


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Simulate the cluster's response to events.", _HELP_GROUPS)
    add_version(p)
    p.add_root()
    p.add_output()
    todo = p.add_argument_group("operations")
    todo.add_argument("-R", "--run", action="store_true", help="show what the cluster would do")
    todo.add_argument(
        "-S", "--simulate", action="store_true", help="simulate the transition and show the resulting status"
    )
    todo.add_argument(
        "-X", "--in-place", action="store_true", help="simulate, and store the result in the input file or shadow copy"
    )
    todo.add_argument("-A", "--show-attrs", action="store_true", help="show node attributes")
    todo.add_argument("-c", "--show-failcounts", action="store_true", help="show fail counts and failed actions")
    todo.add_argument("-s", "--show-scores", action="store_true", help="show allocation scores")
    todo.add_argument("-U", "--show-utilization", action="store_true", help="show utilization and remaining capacity")
    todo.add_argument("-j", "--pending", action="store_true", help="show pending operations (always on)")
    todo.add_argument("-P", "--profile", metavar="DIR", help="time the scheduler on every XML file in DIR")
    todo.add_argument("-N", "--repeat", metavar="N", type=int, default=1, help="with --profile: N times each")
    events = p.add_argument_group("made-up events")
    for short, name, metavar in (
        ("-u", "node-up", "NODE"), ("-d", "node-down", "NODE"), ("-f", "node-fail", "NODE"),
        ("-i", "op-inject", "OPSPEC"), ("-F", "op-fail", "OPSPEC"), ("-g", "ticket-grant", "TICKET"),
        ("-r", "ticket-revoke", "TICKET"), ("-b", "ticket-standby", "TICKET"),
        ("-e", "ticket-activate", "TICKET"),
    ):  # fmt: skip
        events.add_argument(short, f"--{name}", metavar=metavar, action="append", default=[])
    events.add_argument("-q", "--quorum", metavar="QUORUM")
    events.add_argument("-w", "--watchdog", metavar="DEVICE")
    events.add_argument("-t", "--set-datetime", metavar="DATETIME", help="ISO 8601")
    files = p.add_argument_group("files")
    files.add_argument("-I", "--save-input", metavar="FILE")
    files.add_argument("-O", "--save-output", metavar="FILE")
    files.add_argument("-G", "--save-graph", metavar="FILE")
    files.add_argument("-D", "--save-dotfile", metavar="FILE")
    files.add_argument("-a", "--all-actions", action="store_true", help="include all actions in the dot file")
    source = p.add_argument_group("data source")
    source.add_argument("-x", "--xml-file", metavar="FILE", help="may be compressed with bzip2 or gzip")
    source.add_argument("-p", "--xml-pipe", action="store_const", dest="xml_file", const="-", help="standard input")
    source.add_argument("-L", "--live-check", action="store_const", dest="xml_file", const=None,
                        help="the running cluster's CIB, CIB_shadow or CIB_file (the default)")  # fmt: skip
    p.add_argument("-V", "--verbose", action="count", default=0, help="show action numbers in the dot file")
    p.add_argument("-Q", "--quiet", action="store_true", help="print only the requested output")
    return p


def check(options: argparse.Namespace) -> None:
    """Raise BadOption for values that cannot be written into a CIB, and for options that contradict each other."""
    given = [(name, value) for name in _EVENTS for value in getattr(options, name)]
    given += [(name, getattr(options, name)) for name in ("quorum", "watchdog") if getattr(options, name) is not None]
    for name, value in given:
        option = f"--{name.replace('_', '-')}"
        if not value:
            raise BadOption(f"{option}: the value is empty")
        if len(value) > MAX_EVENT_CHARACTERS:
            raise BadOption(f"{option}: longer than {MAX_EVENT_CHARACTERS} characters")
        if not is_xml(value):
            raise BadOption(f"{option}: {value!r} contains characters that XML does not allow")
    if options.in_place and options.xml_file == "-":
        raise BadOption("--in-place needs --xml-file or a shadow copy: it cannot store the outcome in standard input")
    if options.repeat < 1:
        raise BadOption("invalid --repeat: expected 1 or more")


def events_are_wanted(options: argparse.Namespace) -> bool:
    """Return True if the options inject any event into the CIB before scheduling."""
    return any(getattr(options, name) for name in (*_EVENTS, "quorum", "watchdog") if name != "op_fail")
