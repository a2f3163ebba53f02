# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds alerts whose agent has a relative path, which Pacemaker's tools and ours accept."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.config.validation.finding import Finding
from ha.config.validation.tree import label


def alert_findings(configuration: Element) -> Iterator[Finding]:
    for alert in configuration.findall("alerts/alert"):
        if not (path := alert.get("path", "")).startswith("/"):
            text = f"alert {label(alert)}: invalid path {path!r}: expected an absolute path"
            yield Finding("error", "parameter-value", label(alert), "path", text, value=path)
