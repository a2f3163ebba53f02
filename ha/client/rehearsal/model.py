# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of a rehearsal's report. They are also its JSON."""

from __future__ import annotations

from msgspec import Struct

from ha.client.forecast.model import Case as Case
from ha.client.forecast.model import Outcome as Outcome
from ha.client.forecast.model import Placement as Placement
from ha.client.forecast.model import Recovery as Recovery
from ha.client.forecast.record import DOWN as DOWN
from ha.client.problems import Problem, warning

PARTIAL = warning(
    "rehearsal-partial", (), "ACLs may hide a part of the CIB from this user, and only the visible part was rehearsed",
    "run it as root: ha rehearse",
)  # fmt: skip


class Reason(Struct, frozen=True):
    """Why a resource does not run, as release 0.3.0 described it. A report now has a Problem, with these fields too."""

    text: str
    remedy: str = ""


class Survival(Struct, frozen=True):
    """What `node` does if it loses `peer`. Its fields are part of the JSON of `ha fencing status`."""

    node: str
    peer: str
    keeps_resources: bool
    """It keeps them while the peer is not fenced. Otherwise no-quorum-policy applies."""
    race_delay_ms: int
    """How long it waits in addition to the fixed delays, if it was not the DC and no priority decides."""


class Violation(Problem, frozen=True, kw_only=True):
    """One way in which a case fails an `expect` line."""

    case: str
    resource: str
    """Empty if the violation is about a node."""


class ExpectationResult(Struct, frozen=True, kw_only=True):
    """An `expect` line and its verdict."""

    place: str
    """The file and the line."""
    lose: tuple[str, ...]
    running: tuple[str, ...]
    within_ms: int | None
    passed: bool
    violations: tuple[Violation, ...]


class Report(Struct, frozen=True, kw_only=True):
    """The answer of `ha rehearse`."""

    passed: bool
    """All `expect` lines hold or, without any, no loss of a single node is a problem. False also if the cluster
    cannot start any resource."""
    nodes: tuple[str, ...]
    """The cluster nodes and remote nodes that are online before any failure."""
    resources: tuple[Placement, ...]
    assumptions: tuple[str, ...]
    """What the rehearsal could not know, and took for granted."""
    warnings: tuple[str, ...]
    cases: tuple[Case, ...]
    expectations: tuple[ExpectationResult, ...]
    problems: tuple[Problem, ...] = ()
    """The warnings with their codes."""
