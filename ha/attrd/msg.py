# SPDX-License-Identifier: GPL-2.0-or-later
"""attrd's messages: requests about transient node attributes, and their replication between nodes."""

from __future__ import annotations

from typing import Annotated, Literal, TypeAlias

import msgspec

import ha.lib.machine

DAMPENED_ORIGIN = "attrd-dampened"
"""The origin of a CIB write of dampened values. Other nodes may write the same attribute at that moment."""
NODE_CHECK = "#node-check"
"""The private attribute with a node's configuration check. It names resources, which ACLs may hide."""


def is_shared_record(node: str, name: str) -> bool:
    """Return True for a node's check, and for an attribute of the whole cluster, whose owner is not a node.

    A user under ACLs may not write these, because the status and the alerts repeat their texts and commands.
    """
    return node.startswith("#") or name == NODE_CHECK


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"attrd.{name}"):
    """The base class of attrd's messages."""


class UpdateAttribute(Message, frozen=True, kw_only=True):
    """A request to set or remove a transient node attribute.

    The reply, Updated, comes when the CIB has the value, or at once if the attribute is dampened or private.
    """

    request_id: str
    name: str
    value: str | None
    """None removes the attribute. "NAME++", "value++", "NAME+=N" and "value+=N" increment it."""
    node: str = ""
    """Empty for the local node."""
    set_id: str = ""
    private: bool = False
    dampen_ms: int = 0
    """Delay the write until the value has been stable for this long. 0 keeps the earlier delay if `keep_dampening` is
    set.
    """
    keep_dampening: bool = True
    utilization: bool = False
    """The attribute is a capacity of the node. As in Pacemaker, only the request that creates it needs this."""


class AwaitAttribute(Message, frozen=True, kw_only=True):
    """A request to reply with Updated when every member has this attrd's value of an attribute, or a later one."""

    request_id: str
    name: str
    node: str = ""


class Updated(Message, frozen=True, kw_only=True):
    request_id: str
    rc: int = 0
    reason: str = ""


class QueryAttributes(Message, frozen=True, kw_only=True):
    """A request for the current attributes. An empty name or node matches all. The reply is Attributes."""

    request_id: str
    name: str = ""
    node: str = ""
    utilization: bool = False
    """Return utilization attributes. Without it, one is returned only by its name, if no ordinary one has that."""
    with_deleted: bool = False
    """Also return the attributes that were deleted, with an empty value."""


class Attribute(msgspec.Struct, frozen=True, order=True):
    node: str
    name: str
    value: str


class Attributes(Message, frozen=True, kw_only=True):
    request_id: str
    attributes: list[Attribute]


Scope: TypeAlias = Literal["all", "public", "private"]


class ClearNode(Message, frozen=True, kw_only=True):
    """From the DC's crmd: remove the transient attributes of a node that has left the cluster."""

    node: str
    request_id: str = ""
    """If set, the reply is Updated. A remote node needs it: no attrd of its own makes up for a lost request."""
    scope: Scope = "all"


class KeepAttributes(Message, frozen=True, kw_only=True):
    """From a crmd that leaves the cluster while these resources keep running: save their promotion scores.

    The scores are restored when the node returns, unless it has rebooted.
    """

    resources: tuple[str, ...]
    all: bool = False
    """No resource was stopped, so save all attributes that agents have set."""


class RequiredLink(msgspec.Struct, frozen=True, kw_only=True):
    """A failed start or monitor of a resource with requires-link. The attrd of its node judges whether the link
    explains it.
    """

    resource_id: str
    operation: str
    interval_ms: int
    key: str
    """The operation's transition key."""
    target: str
    address: str
    """The resource's own address, or ""."""
    floating: tuple[str, ...]
    """The addresses of all resources."""
    since_s: int
    """The Unix time, by that node's clock, from which a missing link can have caused the failure."""


class CountFailure(Message, frozen=True, kw_only=True):
    """From the crmd: record that an operation failed on a node at the Unix time `at_s`. The reply is Updated.

    The fail count rises by one, or becomes INFINITY if `fatal`. It is written together with last-failure.
    """

    request_id: str
    node: str
    resource_id: str
    operation: str
    interval_ms: int
    at_s: int
    fatal: bool = False
    link: RequiredLink | None = None
    counts: bool = True
    """False for a probe, of which only `link` is passed on."""


class ClearFailures(Message, frozen=True, kw_only=True):
    """From the crmd: remove the fail-count and last-failure attributes of a resource on a node. An empty name matches
    all.
    """

    request_id: str
    resource_id: str = ""
    node: str = ""
    operation: str = ""
    interval_ms: int = 0


class Refresh(Message, frozen=True, kw_only=True):
    """From a tool: make every attrd write its attributes to the CIB again. The reply is Updated."""

    request_id: str


# Between the attrds of the nodes -------------------------------------------------------------------------------------

ENTRIES_LIMIT = 50_000
"""The most attributes in a message or in the table."""


class Stamp(msgspec.Struct, frozen=True, order=True):
    """A logical timestamp that orders the values of one attribute. `counter` exceeds every counter that `writer` had
    seen.
    """

    counter: int = 0
    writer: str = ""


class Entry(msgspec.Struct, frozen=True):
    """One attribute in the replicated table."""

    node: str
    name: str
    """The name of a utilization attribute begins with `model.UTILIZATION`."""
    value: str | None
    """None marks a removed attribute. The entry is kept so that it overrides older values that are still in flight."""
    stamp: Stamp
    set_id: str = ""
    private: bool = False
    dampen_ms: int = 0
    cause: str = ""
    """The id of the Change that set the value, so that a new owner does not apply a resent increment twice."""


class Change(msgspec.Struct, frozen=True, kw_only=True):
    """A change of one attribute or, with `clear`, the removal of all attributes of a node."""

    request_id: str
    node: str
    name: str = ""
    value: str | None = None
    set_id: str = ""
    private: bool = False
    dampen_ms: int = 0
    keep_dampening: bool = True
    clear: bool = False
    keep_private: bool = False
    """With `clear`, only the public attributes are removed. An owner of release 0.2.0 removes all."""
    link: RequiredLink | None = None
    """The owner computes the value from this failure. One before release 0.5.0 removes the attribute."""


class Changes(Message, frozen=True, kw_only=True):
    """To the attrd that owns these attributes: changes to apply together. Each is resent until its Done arrives."""

    changes: Annotated[list[Change], msgspec.Meta(max_length=ENTRIES_LIMIT)]


class Done(Message, frozen=True, kw_only=True):
    """To the node that requested a Change: its outcome. With rc 0 it is applied, and in the CIB unless private or
    dampened.
    """

    request_id: str
    rc: int = 0
    reason: str = ""


class Spread(Message, frozen=True, kw_only=True):
    """From an owner to every attrd: new values. For each node in `cleared`, attributes older than the stamp are
    removed.
    """

    entries: Annotated[list[Entry], msgspec.Meta(max_length=ENTRIES_LIMIT)]
    cleared: dict[str, Stamp] = {}


class AskTable(Message, frozen=True, kw_only=True):
    """A request for the recipient's Table. With `mutual`, the recipient also requests the sender's table."""

    mutual: bool = False
    only: tuple[tuple[str, str], ...] = ()
    """Asks for an Excerpt with these (node, name) instead. Releases up to 0.2.0 send their Table all the same."""


class Table(Message, frozen=True, kw_only=True):
    """The whole attribute table of one attrd, in reply to AskTable."""

    entries: Annotated[list[Entry], msgspec.Meta(max_length=ENTRIES_LIMIT)]
    cleared: dict[str, Stamp] = {}
    knows_utilization: bool = False
    """False up to release 0.2.0, which would write a utilization attribute as an ordinary one."""


class Excerpt(Message, frozen=True, kw_only=True):
    """The part of a table that `AskTable.only` names."""

    entries: Annotated[list[Entry], msgspec.Meta(max_length=ENTRIES_LIMIT)]
    cleared: dict[str, Stamp] = {}


class Rewrite(Message, frozen=True, kw_only=True):
    """To every attrd: write the attributes that it owns to the CIB again."""
