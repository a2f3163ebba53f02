# SPDX-License-Identifier: GPL-2.0-or-later
"""Run the steps of a simulation in order, report each, and return the exit code."""

from __future__ import annotations

import argparse
import io
import os
import sys
import time
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import TextIO

from lxml import etree

from ha.cib.language.dates import moment_text, parse_moment
from ha.cib.language.saved_xml import compress
from ha.cib.language.values import integer
from ha.cli.compat.crm_simulate import report as sections
from ha.cli.compat.crm_simulate.dot import dot_text
from ha.cli.compat.crm_simulate.injections import inject, with_known_node
from ha.cli.compat.crm_simulate.options import PROGRAM, BadOption, Shown, check, events_are_wanted, parser
from ha.cli.compat.crm_simulate.report import Report, TextReport, XmlReport
from ha.cli.compat.crm_simulate.scores import ScoreLines
from ha.cli.compat.crm_simulate.source import read_input, store_in_place, validate
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.xml_input import read_file
from ha.pe.core import reading
from ha.pe.core.engine import decide_on, schedule
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError, Document
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.simulate.item import Item
from ha.pe.simulate.play import Player
from ha.pe.simulate.summary import TransitionSummary
from ha.pe.view import MAX_SECONDS

ENCODING_ERRORS = "backslashreplace"
"""The error handler for output: a name that cannot be encoded is escaped instead of aborting the command."""


def run(argv: Sequence[str] | None) -> int:
    """Run crm_simulate with `argv`, or with the process's arguments if it is None. Return the exit code."""
    try:
        options = parser().parse_args(argv)
    except SystemExit as ended:  # unlike `tool_main`: bad usage is 64 even if its XML report cannot be written
        return Exit.USAGE if ended.code else Exit.OK
    options.request = [PROGRAM, *(sys.argv[1:] if argv is None else argv)]
    try:
        if options.output_to == "-":
            if isinstance(sys.stdout, io.TextIOWrapper):
                sys.stdout.reconfigure(errors=ENCODING_ERRORS)
            return write_report(options, sys.stdout)
        with open(options.output_to, "w", encoding="utf-8", errors=ENCODING_ERRORS) as out:
            return write_report(options, out)
    except BrokenPipeError:
        # The reader has closed the pipe. Discard what is left in the buffer.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return Exit.IO_ERROR
    except OSError as error:
        print(f"{PROGRAM}: {options.output_to}: {error.strerror}", file=sys.stderr)
        return Exit.CANNOT_CREATE


def write_report(options: argparse.Namespace, out: TextIO) -> int:
    """Run the simulation, write its report to `out`, and return the exit code. Raises OSError if writing fails."""
    report = report_for(options, out)
    code, errors = attempt(options, report)
    report.finish(code, errors)
    out.flush()
    return code


def report_for(options: argparse.Namespace, out: TextIO) -> Report:
    shown = Shown(attributes=options.show_attrs, failcounts=options.show_failcounts)
    if options.output_as == "xml":
        return XmlReport(out, shown, options.request)
    return TextReport(io.StringIO() if options.output_as == "none" else out, shown, quiet=options.quiet)


def attempt(options: argparse.Namespace, report: Report) -> tuple[int, list[str]]:
    """Run the simulation or profile, and return (exit code, error messages). A failure may have only a warning."""
    try:
        check(options)
        return profile(options, report) if options.profile else Simulation(options, report).run(), []
    except SourceError as error:
        return error.code, [str(error)]
    except CibError as error:
        return Exit.DATA_ERROR, [f"the CIB cannot be used: {error}"]
    except BadOption as error:
        return Exit.USAGE, [str(error)]
    except BrokenPipeError:
        raise
    except OSError as error:
        return Exit.CANNOT_CREATE, [f"{error.filename}: {error.strerror}"]


class Simulation:
    """One run of the command."""

    def __init__(self, options: argparse.Namespace, report: Report) -> None:
        self.options = options
        self.report = report
        self.scores = ScoreLines(scores=options.show_scores, utilization=options.show_utilization)
        self.text = read_input(options)
        self.document = Document.read(self.text)
        if options.xml_file:
            validate(self.text, self.document.root.get("validate-with"))

    @cached_property
    def cib(self) -> EditedCib:
        """An editable copy of the input CIB, created on first use."""
        return EditedCib(self.text)

    def run(self) -> int:
        options = self.options
        cluster = self.read(self.document, sanitized=bool(options.xml_file))
        self.report.status(sections.BEFORE, cluster)
        if events_are_wanted(options):
            cluster = self.inject(cluster)
        if options.save_input:
            _save(options.save_input, self.saved_form())
        if options.simulate or options.in_place or options.op_fail:
            return self.play(cluster, self.decide(cluster))
        if self.needs_scheduler:
            self.decide(cluster)
        self.store()
        return Exit.OK

    @property
    def needs_scheduler(self) -> bool:
        """True if the options need a scheduler run, and not only the current status."""
        o = self.options
        return bool(o.run or o.save_graph or o.save_dotfile or o.show_scores or o.show_utilization)

    def saved_form(self) -> bytes:
        """Return the changed CIB as it is written to a file."""
        return etree.tostring(self.cib.root.getroottree(), encoding="utf-8", pretty_print=True)

    def store(self) -> None:
        if self.options.save_output:
            _save(self.options.save_output, self.saved_form())
        elif self.options.in_place:
            store_in_place(self.options, self.saved_form(), self.report.warn)

    # Stages ----------------------------------------------------------------------------------------------------

    def read(self, cib: bytes | Document, *, sanitized: bool) -> Cluster:
        wants = self.options.show_scores or self.options.show_utilization
        return reading.read(cib, self.now(), self.scores if wants else None, sanitized=sanitized)

    def now(self) -> int:
        """Return the time to schedule for: --set-datetime, else the CIB's execution-date, else the current time."""
        wanted = self.options.set_datetime
        if wanted:
            moment = parse_moment(wanted, int(time.time()))
            if moment is None:
                raise BadOption(f"invalid --set-datetime '{wanted}': expected an ISO 8601 date")
            self.report.notice(f"Setting effective cluster time: {wanted}")
            return moment
        made = integer(self.document.root.get("execution-date"))
        if made is None or not 0 <= made <= MAX_SECONDS:
            return int(time.time())
        self.report.notice(f"Using the original execution date of: {moment_text(made)}")
        return made

    def inject(self, cluster: Cluster) -> Cluster:
        self.report.begin(sections.MODIFICATIONS)
        inject(self.cib, cluster, self.options, self.report.item, self.report.warn)
        return self.read(self.cib.text(), sanitized=bool(self.options.xml_file))

    def decide(self, cluster: Cluster) -> bytes:
        options = self.options
        graph = decide_on(cluster).graph_xml
        # This must precede the Graphviz file, because it assigns a node to actions that have none.
        summary = TransitionSummary(cluster).items()
        if options.show_scores or options.show_utilization:
            both = options.show_scores and options.show_utilization
            one = sections.SCORES if options.show_scores else sections.UTILIZATION
            self._report_section(sections.SCORES_AND_UTILIZATION if both else one, self.scores.lines)
        if options.save_graph:
            _save(options.save_graph, graph, Exit.IO_ERROR)
        if options.save_dotfile:
            picture = dot_text(cluster, options.all_actions, options.verbose > 0)
            _save(options.save_dotfile, picture.encode(), Exit.IO_ERROR)
        self._report_section(sections.ACTIONS, summary)
        return graph

    def _report_section(self, section: sections.Section, items: Sequence[Item]) -> None:
        self.report.begin(section)
        for item in items:
            self.report.item(item)

    def play(self, cluster: Cluster, graph: bytes) -> int:
        def known(name: str) -> bool:
            return cluster.find(name) is not None

        self.report.begin(sections.TRANSITION)
        failures = [with_known_node(spec, cluster) for spec in self.options.op_fail]
        player = Player(self.cib, graph, failures, known, self.report.item, self.report.warn)
        complete = player.play()
        self.store()
        if not self.options.quiet or self.options.output_as == "xml":
            self.report.status(sections.AFTER, reading.read(self.cib.root, self.now()))
        return Exit.OK if complete else Exit.ERROR


def _save(target: str, data: bytes, error_code: int = Exit.CANNOT_CREATE) -> None:
    """Write a file, compressed if its name ends in .bz2 or .gz. Raises SourceError."""
    compression = {".bz2": "bzip2", ".gz": "gzip"}.get(os.path.splitext(target)[1], "")
    try:
        with open(target, "wb") as file:
            file.write(compress(data, compression))
    except OSError as error:
        raise SourceError(error_code, f"{target}: {error.strerror}") from error


def profile(options: argparse.Namespace, report: Report) -> int:
    """Run --profile: measure the CPU time that scheduling takes for each CIB file in a directory."""
    folder = Path(options.profile)
    if not folder.is_dir():
        raise SourceError(Exit.NO_INPUT, f"{folder}: no such directory")
    report.begin(sections.TIMINGS)
    for path in sorted(folder.glob("*.xml")):
        text = read_file(path)
        began = time.process_time()
        with SourceError.wrapping(CibError, Exit.DATA_ERROR, f"{path}: the CIB cannot be used: "):
            for _ in range(options.repeat):
                schedule(text, int(time.time()))
        took_s = time.process_time() - began
        attributes = {"file": os.fsencode(path).decode(errors="backslashreplace"), "duration": f"{took_s:.6f}"}
        report.item(Item(f"Testing {path} ... {took_s:.2f} secs", "timing", attributes))
    return Exit.OK
