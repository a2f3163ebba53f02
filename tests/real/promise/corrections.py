# SPDX-License-Identifier: GPL-2.0-or-later
"""The recorded facts that were wrong results, and that later releases have corrected.

A new question, refusal or default for a call that worked is not a correction. Add an option instead.
"""

from __future__ import annotations

from typing import NamedTuple


class Correction(NamedTuple):
    releases: tuple[str, ...]
    """Those with the wrong result."""
    call: str
    facts: str
    """The beginning of the facts that no longer hold."""
    reason: str

    def explains(self, release: str, call: str, fact: str) -> bool:
        return release in self.releases and call == self.call and fact.startswith(self.facts)


CORRECTIONS = (
    Correction(
        ("0.1.0",),
        "Reading with Pacemaker's tools: crm_mon --as-xml",
        "/pacemaker-result",
        "It printed the document of --output-as=xml. Pacemaker prints <crm_mon>, which its clients parse.",
    ),
    Correction(
        ("0.2.0",),
        "Reading with ha: ha config export",
        ".resources.web.group",
        "A group was a mapping, so a tool that sorts keys changed the order of its members. Programs for 0.3.0 and "
        "later rely on the list, and `--groups mapping` gives the earlier form.",
    ),
)
