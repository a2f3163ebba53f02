# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the suggestions of `ha config check`, which count neither as errors nor as warnings."""

from __future__ import annotations

from ha.client.check.starting_alone import start_suggestions
from ha.client.drill.running import current_view
from ha.client.errors import ClientError
from ha.client.problems import Problem
from ha.rmd.io.mode import haresources_mode
from ha.root import Root


def suggestions(root: Root) -> list[Problem]:
    try:
        cluster = None if haresources_mode(root) else current_view(root)
    except ClientError:  # the configuration check reports why the CIB cannot be read
        return []
    return [] if cluster is None else list(start_suggestions(root, cluster))
