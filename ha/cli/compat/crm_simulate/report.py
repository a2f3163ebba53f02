# SPDX-License-Identifier: GPL-2.0-or-later
"""Write a simulation's report, as lines of text or as one XML document."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from typing import Protocol, TextIO

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cli.compat.crm_simulate.options import PROGRAM, Shown
from ha.cli.render.status_text import resource_counts
from ha.cli.render.xml_result import XmlResult
from ha.lib.escaping import printable
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.item import Item


class Section(Struct, frozen=True):
    """One section of the report."""

    title: str
    tag: str
    """The name of its XML element."""
    essential: bool = False
    """The section is printed with --quiet too."""


BEFORE = Section("Current cluster status", "cluster_status")
MODIFICATIONS = Section("Performing Requested Modifications", "modifications")
SCORES = Section("Assignment Scores", "allocations", essential=True)
UTILIZATION = Section("Utilization Information", "utilizations", essential=True)
SCORES_AND_UTILIZATION = Section(
    "Assignment Scores and Utilization Information", "allocations_utilizations", essential=True
)
ACTIONS = Section("Transition Summary", "actions")
TRANSITION = Section("Executing Cluster Transition", "transition")
AFTER = Section("Revised Cluster Status", "revised_cluster_status")
TIMINGS = Section("Timings", "timings", essential=True)


class Report(Protocol):
    """The output of a simulation.

    `notice` adds a remark about the input to the text form only. `warn` reports a problem that does not stop the
    simulation. `item` adds to the section last opened by `begin`. `finish` is called once, with the exit code and
    errors.
    """

    def notice(self, text: str) -> None: ...

    def warn(self, text: str) -> None: ...

    def begin(self, section: Section) -> None: ...

    def item(self, item: Item) -> None: ...

    def status(self, section: Section, cluster: Cluster) -> None: ...

    def finish(self, code: int, errors: Sequence[str]) -> None: ...


class TextReport(Report):
    """A report that prints each line immediately. Warnings and errors go to standard error."""

    def __init__(self, out: TextIO, shown: Shown, *, quiet: bool) -> None:
        self.out = out
        self.shown = shown
        self.quiet = quiet
        self._has_output = False
        self._muted = False

    def notice(self, text: str) -> None:
        if not self.quiet:
            self._line(printable(text))

    def warn(self, text: str) -> None:
        print(f"{PROGRAM}: {printable(text)}", file=sys.stderr)

    def begin(self, section: Section) -> None:
        self._muted = self.quiet and not section.essential
        if not self.quiet:
            self._space()
            self._line(f"{section.title}:")
            self._has_output = True

    def item(self, item: Item) -> None:
        if not self._muted:
            self._line(printable(item.text if self.quiet else f"  * {item.text}"))

    def status(self, section: Section, cluster: Cluster) -> None:
        if self.quiet:
            return
        from ha.cli.compat.crm_simulate.status import lines  # crm_mon's reports, which --quiet does not need

        if section is BEFORE:
            self._remarks(cluster)
        self.begin(section)
        for line in lines(cluster, self.shown, pending=section is BEFORE):
            self._line(f"  {line}" if line else "")

    def finish(self, code: int, errors: Sequence[str]) -> None:
        for text in errors:
            self.warn(text)

    def _remarks(self, cluster: Cluster) -> None:
        if cluster.in_maintenance:
            self._line("")
            self._line("              *** Resource management is DISABLED ***")
            self._line("  The cluster will not attempt to start, stop or recover services")
            self._has_output = True
        total, disabled, blocked = resource_counts(cluster)
        if disabled or blocked:
            self._space()
            self._line(
                f"{disabled} of {total} resource instances DISABLED and "
                f"{blocked} BLOCKED from further action due to failure"
            )
            self._has_output = True

    def _space(self) -> None:
        if self._has_output:
            self._line("")

    def _line(self, text: str) -> None:
        self.out.write(f"{text}\n")


class XmlReport(Report):
    """A report that writes one XML document at the end, even after a failure. --quiet does not affect it."""

    def __init__(self, out: TextIO, shown: Shown, request: Sequence[str]) -> None:
        self.out = out
        self.shown = shown
        self.result = XmlResult(request)
        self._section: Element | None = None
        self._warnings: list[str] = []

    def notice(self, text: str) -> None:
        pass

    def warn(self, text: str) -> None:
        self._warnings.append(text)

    def begin(self, section: Section) -> None:
        self._section = etree.SubElement(self.result.root, section.tag)

    def item(self, item: Item) -> None:
        assert self._section is not None
        if not item.tag:
            for name, value in item.attributes.items():
                self._section.set(name, value)
            return
        element = etree.SubElement(self._section, item.tag, dict(item.attributes))
        for name, amount in item.amounts.items():
            etree.SubElement(element, _tag_for(name)).text = str(amount)

    def status(self, section: Section, cluster: Cluster) -> None:
        from ha.cli.compat.crm_simulate.status import append  # as in TextReport

        self.begin(section)
        assert self._section is not None
        append(self._section, cluster, self.shown)

    def finish(self, code: int, errors: Sequence[str]) -> None:
        self.out.write(self.result.finish(code, [*self._warnings, *errors]))


def _tag_for(name: str) -> str:
    """Return a utilization attribute's name as a valid XML tag, with invalid characters replaced and its length cut."""
    safe = re.sub(r"[^\w.-]", "_", name[:1_000])
    return safe if safe and (safe[0].isalpha() or safe[0] == "_") else f"_{safe}"
