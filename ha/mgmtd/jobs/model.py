# SPDX-License-Identifier: GPL-2.0-or-later
"""The jobs, and the messages of a job's process. Each is one line of JSON."""

from __future__ import annotations

from typing import Any, Literal

from msgspec import Raw, Struct

from ha.client.plan.harm import Harm
from ha.client.plan.model import Difference, Step

Tags = tuple[str, ...] | None
"""The entity tags of which the configuration must have one, or None if any configuration will do."""


class Moved(Struct, frozen=True):
    """The nodes of a primitive before and after a change. A promoted instance is `NODE (promoted)`."""

    resource: str
    before: tuple[str, ...]
    after: tuple[str, ...]


class Change(Struct, frozen=True, kw_only=True):
    """The plan of a change, with the keys of `ha plan --output-as json`, and what became of it.

    `outcome` is `planned` if nothing was written, `done` if the cluster is idle again, `failed` if the change is
    written and there are `failures`, and `pending` if the cluster is still at work.
    """

    changed: bool
    revision: str
    differences: tuple[Difference, ...]
    steps: tuple[Step, ...]
    rests: bool
    warnings: tuple[str, ...]
    notes: tuple[str, ...]
    outcome: Literal["planned", "done", "failed", "pending"] = "planned"
    placements: tuple[Moved, ...] = ()
    failures: tuple[str, ...] = ()
    stopped: tuple[str, ...] = ()
    failed_checks: tuple[str, ...] = ()
    """A sentence for each new or changed check that does not pass, and for parameters that the agent rejects."""
    refusals: tuple[Harm, ...] = ()
    """The outages that the change causes. Unless this is empty, only a request with `force` makes the change."""


class Operation(Struct, frozen=True, tag=True):
    """A change that the call `planner(root, name, **options)` plans. The call returns a Proposal or an Intent.

    A planner that takes secrets also has the parameter `for_writing`, which is False if its plan is only shown.
    """

    planner: str
    """MODULE:FUNCTION. It never comes from a request."""
    name: str | list[str]
    options: dict[str, Any] = {}
    fences: bool = False


class Yaml(Struct, frozen=True, tag=True):
    """A configuration to apply, or to `merge` entry by entry."""

    data: bytes
    merge: bool = False


class PlanJob(Struct, frozen=True, tag=True):
    """Ends with Answer."""

    subject: Operation | Yaml
    tags: Tags


class ChangeJob(Struct, frozen=True, tag=True):
    """Sends Writing and Written, and ends with Answer."""

    subject: Operation | Yaml
    tags: Tags
    author: str
    wait: bool
    timeout_s: float
    force: bool = False


class ExportJob(Struct, frozen=True, tag=True):
    """Ends with Exported."""

    group_lists: bool = False


class RehearsalJob(Struct, frozen=True, tag=True):
    """Sends Progress, and ends with Rehearsed. Without `data`, it rehearses the live configuration."""

    data: bytes
    lose: int
    merge: bool = False


class ReadJob(Struct, frozen=True, tag=True):
    """Ends with the Document that `reader(root, cib, *arguments)` returns. The reader masks the secrets."""

    reader: str
    """MODULE:FUNCTION. It never comes from a request."""
    arguments: tuple[Any, ...] = ()


Job = PlanJob | ChangeJob | ExportJob | ReadJob | RehearsalJob


class Writing(Struct, frozen=True, tag=True):
    """The change is planned, and its first write begins."""

    change: Change
    outlasts_timeout: bool
    """The last write waits for the cluster, as in a deletion or a move."""


class Delayed(Struct, frozen=True, tag=True):
    """A write waits for the fencing of the peer in a two-node cluster. The next change need not wait for it."""


class Written(Struct, frozen=True, tag=True):
    """The change is committed, so the next change may begin."""


class Answer(Struct, frozen=True, tag=True):
    change: Change
    etag: str


class Exported(Struct, frozen=True, tag=True):
    text: str
    etag: str


class Document(Struct, frozen=True, tag=True):
    json: Raw
    etag: str


class Progress(Struct, frozen=True, tag=True):
    done: int
    total: int


class Rehearsed(Struct, frozen=True, tag=True):
    report: Raw
    """The JSON of a Report, which mgmtd passes on without decoding it."""


class Refused(Struct, frozen=True, tag=True):
    """A ClientError ended the job."""

    code: int
    text: str
    fields: dict[str, str] = {}
    """Those of a FieldError."""
    remedy: str = ""
    harms: tuple[Harm, ...] = ()
    """Those of an OutageRefused."""


Message = Writing | Delayed | Written | Answer | Exported | Document | Progress | Rehearsed | Refused
