# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists the commands of a group under headings, for a group that has too many for one list."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import click

Sections = Mapping[str, Iterable[str]]
"""The names of the commands under each heading."""


def write_sections(formatter: click.HelpFormatter, sections: Sections, summaries: Mapping[str, str]) -> None:
    """Write each section. The summaries of all sections begin in the same column."""
    width = max(map(len, summaries))
    for heading, names in sections.items():
        with formatter.section(heading):
            formatter.write_dl([(name.ljust(width), summaries[name]) for name in names])
