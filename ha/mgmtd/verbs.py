# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of verbs. A row gives the route POST /v1/COLLECTION/NAME/VERB, its job, and its entry in the menus."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct, field

from ha.client.tokens import Role


class NoOptions(Struct, forbid_unknown_fields=True):
    """The verb has no options."""


class OnNode(NoOptions):
    """Limits the verb to one node."""

    node: Annotated[str, Meta(min_length=1)] | None = None


class MoveOptions(OnNode):
    """Without `node`, the resource moves away from its node.

    The constraint is removed afterwards, unless the resource would then move back. It stays for the duration `for`,
    such as 1h, and until `clear` with `pin` or `wait=false`.
    """

    lifetime: str | None = field(default=None, name="for")
    pin: bool = False


class BanOptions(OnNode):
    """Without `node`, the ban is for the resource's node. With `promoted`, only that role is banned."""

    lifetime: str | None = field(default=None, name="for")
    promoted: bool = False


class MaintenanceOptions(NoOptions):
    """`on: false` ends the maintenance."""

    on: bool = True


class FenceOptions(NoOptions):
    """Without `action`, the cluster option stonith-action decides."""

    action: Literal["reboot", "off"] | None = None


class AcceptOptions(NoOptions):
    """`for` is a duration such as 2d. Without it, the acceptance lasts until the warning is reopened."""

    lifetime: str | None = field(default=None, name="for")


class FormValues(NoOptions):
    """The changed values by the keys of a form's fields. An empty value removes the setting."""

    values: dict[str, str] = field(default_factory=dict)


class Question(Struct, frozen=True):
    """An option that the console asks for."""

    option: str
    label: str
    choices: dict[str, str]
    """The label of each value. The empty value leaves the option out."""
    nodes: Literal["none", "online", "all"] = "none"
    """The nodes that are further choices."""
    switches: tuple[str, ...] = ()
    """The choices that are no value of `option`, but name another option, which they set to true."""


class MenuEntry(Struct, frozen=True):
    """A verb as the console offers it."""

    collection: str
    verb: str
    label: str
    about: str
    questions: tuple[Question, ...] = ()
    danger: bool = False
    acknowledgement: str = ""
    """A statement that the user must tick before confirming."""
    fences: bool = False
    """It is a request to stonithd. Its plan has only warnings and notes, and it does not wait for other changes."""
    has_form: bool = False
    """Its options come from the form at /v1/forms/edit/COLLECTION/NAME."""


class Verb(MenuEntry, frozen=True, kw_only=True):
    """A row of the table."""

    planner: str
    """MODULE:FUNCTION, see `jobs.model.Operation`. It is a name, because only the job's process may import it."""
    takes_list: bool = False
    """The planner takes a list of names."""
    options: type[NoOptions] = NoOptions
    role: Role = Role.OPERATOR


_DURATIONS = {"10min": "10 minutes", "1h": "1 hour", "8h": "8 hours", "24h": "24 hours"}
_FOR = Question("for", "For", {"": "Until cleared", **_DURATIONS})
_PINNED = Question("for", "Pin it", {"": "No", "pin": "Until cleared", **_DURATIONS}, switches=("pin",))

VERBS = (
    Verb(
        "resources", "move", "Move", "Move it to another node. A pin keeps it there.",
        planner="ha.client.resources:move", options=MoveOptions,
        questions=(Question("node", "To node", {"": "Any other"}, "online"), _PINNED),
    ),
    Verb(
        "resources", "ban", "Ban", "Keep it off a node, until the ban expires or is cleared.",
        planner="ha.client.resources:ban", options=BanOptions,
        questions=(Question("node", "From node", {"": "Where it runs"}, "all"), _FOR),
    ),
    Verb(
        "resources", "start", "Start", "Let the cluster run it.",
        planner="ha.client.resources:start", takes_list=True,
    ),
    Verb(
        "resources", "stop", "Stop", "Stop it and what depends on it, and keep it stopped.",
        planner="ha.client.resources:stop", takes_list=True, danger=True,
    ),
    Verb(
        "resources", "restart", "Restart", "Stop it and what depends on it, then start them again.",
        planner="ha.mgmtd.jobs.proposing:restart", options=OnNode, danger=True,
    ),
    Verb(
        "resources", "clear", "Clear", "Remove its moves and bans, so that the cluster places it again.",
        planner="ha.client.resources:clear", options=OnNode,
    ),
    Verb(
        "resources", "cleanup", "Clean up", "Forget its failures, so that the cluster tries again.",
        planner="ha.mgmtd.jobs.proposing:cleanup", options=OnNode,
    ),
    Verb(
        "resources", "edit", "Edit", "Change its parameters, operations and meta attributes.",
        planner="ha.mgmtd.forms.resource_changes:edit", options=FormValues, role=Role.ADMIN, has_form=True,
    ),
    Verb(
        "resources", "delete", "Delete", "Stop it, and remove it with everything that refers to it.",
        planner="ha.client.resources:delete", takes_list=True, role=Role.ADMIN, danger=True,
    ),
    Verb(
        "constraints", "edit", "Edit", "Change the constraint.",
        planner="ha.mgmtd.forms.constraint_forms:edit", options=FormValues, role=Role.ADMIN, has_form=True,
    ),
    Verb(
        "constraints", "delete", "Delete", "Remove the constraint.",
        planner="ha.client.constraints:delete", takes_list=True, role=Role.ADMIN, danger=True,
    ),
    Verb(
        "nodes", "standby", "Standby", "Move all resources off the node, and keep them off.",
        planner="ha.client.nodes:standby", takes_list=True,
    ),
    Verb(
        "nodes", "maintenance", "Maintenance", "Leave its resources as they are, without monitoring or recovery.",
        planner="ha.client.nodes:maintenance", takes_list=True, options=MaintenanceOptions,
    ),
    Verb(
        "nodes", "online", "Online", "End standby and maintenance.",
        planner="ha.client.nodes:online", takes_list=True,
    ),
    Verb(
        "nodes", "fence", "Fence", "Cut its power, without a shutdown.",
        planner="ha.mgmtd.jobs.proposing:fence", options=FenceOptions, role=Role.ADMIN, danger=True, fences=True,
        questions=(Question("action", "Action", {"": "As configured", "reboot": "Reboot", "off": "Power off"}),),
    ),
    Verb(
        "nodes", "confirm", "Confirm off", "Declare a lost node powered off, so that its resources are recovered.",
        planner="ha.mgmtd.jobs.proposing:confirm", role=Role.ADMIN, danger=True, fences=True,
        acknowledgement="I have checked that this machine is powered off",
    ),
    Verb(
        "problems", "accept", "Accept", "Accept the warning: it sends no alert, and does not count for the verdict.",
        planner="ha.client.acceptances:accept", options=AcceptOptions,
        questions=(Question("for", "For", {"": "Until reopened", "1h": "1 hour", "24h": "24 hours", "7d": "7 days"}),),
    ),
    Verb(
        "problems", "reopen", "Reopen", "End the acceptance, so that the warning counts again.",
        planner="ha.client.acceptances:reopen",
    ),
)  # fmt: skip


def menu(role: Role) -> list[MenuEntry]:
    """Return the verbs that a role may use."""
    allowed = (verb for verb in VERBS if role.includes(verb.role))
    return [MenuEntry(*(getattr(verb, name) for name in MenuEntry.__struct_fields__)) for verb in allowed]
