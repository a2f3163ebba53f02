# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks a node's files and the CIB, and whether their deadlines fit together.

Most modules have the checks of one subject, and `examination` runs them all. Other commands use single checks, so this
file does not import them.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import Problem
from ha.root import Root

Finding = Problem


def examine(root: Root) -> Iterator[Problem]:
    """Run every check, and yield each finding once. This is the offered name of `examination.examine`."""
    from ha.client.check import examination

    return examination.examine(root)
