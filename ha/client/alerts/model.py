# SPDX-License-Identifier: GPL-2.0-or-later
"""A recipient's history, and its messages. Times are Unix milliseconds.

The next DC, which may run another release, reads the history: only add fields, and give them defaults.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.client.problems import Problem, Severity

State = Literal["problem", "update", "over", "test"]
ALL_NODES = "#all"
"""The subject of the cause that the whole cluster went down. Its kind is `node`, which every release can read."""


class DeliveryError(Exception):
    """The receiver has not accepted a message. It may do so later, but not before `pause_s` has passed."""

    def __init__(self, reason: str, pause_s: float = 0) -> None:
        super().__init__(reason)
        self.pause_s = pause_s


class Refused(DeliveryError):
    """The receiver would refuse this message again."""


class Notice(Struct, frozen=True, kw_only=True):
    """One message. Its fields, except the last two, are the body of the format `json`."""

    text: str
    """The whole message for people. Its first line is the subject."""
    state: State
    cluster: str
    node: str
    """The node that wrote it."""
    id: str
    """The same in each attempt to deliver this message."""
    incident: str
    """The same in all messages about one problem."""
    at_ms: int
    cause: str = ""
    effect: str = ""
    duration_ms: int | None = None
    problems: tuple[Problem, ...] = ()
    """The first failures of the case, and the problems that `text` lists."""
    severity: Severity = "error"
    """The same in all messages about one problem."""
    began_ms: int = 0

    @property
    def subject(self) -> str:
        return self.text.partition("\n")[0]


class Cause(Struct, frozen=True):
    """A failure in the time line. Those of one kind and subject are reported once."""

    kind: Literal["node", "fencing", "resource"]
    subject: str
    text: str
    at_ms: int

    @property
    def key(self) -> tuple[str, str]:
        return self.kind, self.subject


class Case(Struct):
    """A problem that has been reported and is not over."""

    title: str
    began_ms: int
    causes: list[Cause] = []
    errors: set[str] = set()
    """The keys of the errors for whose end it waits. Empty while the cluster is still recovering."""
    mentioned: set[str] = set()
    """The keys of the errors that its messages have covered."""
    incident: str = ""
    """Its id in the messages. If empty, that is made of `began_ms`, as in release 0.3.0."""
    headline: str = ""
    """The short form of `title`, for subjects. Release 0.4.0 stores none."""


class History(Struct):
    """What has been reported to one recipient."""

    cases: list[Case] = []
    settled_ms: int = 0
    """The failures up to this time have been dealt with."""
    first_seen_ms: dict[str, int] = {}
    """When each current error appeared, by its key in `Evidence.problems`."""
    offline: set[str] = set()
    """The nodes whose loss has been reported, and which have not returned."""
    unsent: list[Notice] = []
    """The oldest first."""
    sentence_keys: set[str] | None = None
    """Only in the stored form: see `release_0_3`. None if that release has written it."""
    next_incident: str = ""
    """The id of the next case that a failure opens. Both sides of a partition then use the same."""


class Threat(Struct):
    """A warning about readiness that was seen lately."""

    first_seen_ms: int
    subjects: tuple[str, ...]
    unchecked: set[str]
    """Like `gaps`, but of the sentences. Release 0.4.0 reads and writes only these."""
    absent_since_ms: int | None = None
    gaps: set[str] | None = None
    """Digests of the codes and subjects of what was not checked when the warning was last seen. They do not hide it."""


class Threats(Struct):
    """What has been reported to one recipient about readiness. A DC of release 0.3.0 leaves this record alone."""

    seen: dict[str, Threat] = {}
    """By the warning's id."""
    cases: list[Case] = []
    """Their `errors` are the ids of the warnings that are not over."""


class Firing(Struct, frozen=True):
    """An alert that Alertmanager has got. A DC of release 0.4.0 leaves the record of these alone."""

    since_ms: int
    """When it was first delivered."""
    end: Notice | None = None
    """The message that its case is over."""
