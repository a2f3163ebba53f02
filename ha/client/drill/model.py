# SPDX-License-Identifier: GPL-2.0-or-later
"""The result of a drill. Its fields are the JSON of `ha resource drill --output-as json`."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.client.problems import Problem, Unchecked


class Result(Struct, frozen=True):
    """One resource on one node."""

    resource: str
    node: str
    """It is "" for a resource that was left out."""
    outcome: Literal["ok", "failed", "unchecked"]
    is_running: bool = False
    problems: tuple[Problem, ...] = ()
    notes: tuple[str, ...] = ()
    """What was left out on purpose, or has failed without being a finding, and why."""
    unchecked: tuple[str, ...] = ()
    """What should have been checked and could not be: the sentences of `unchecked_items`."""
    unchecked_items: tuple[Unchecked, ...] = ()
    """The same, with a code for programs."""


class Drill(Struct, frozen=True):
    results: tuple[Result, ...]
    problems: tuple[Problem, ...]
    """Those of all results."""
    failed_nodes: tuple[str, ...] = ()
    """The members that should have answered, and have not."""
