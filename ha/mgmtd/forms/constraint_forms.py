# SPDX-License-Identifier: GPL-2.0-or-later
"""The forms for constraints, and their plans. A field's key is an XML attribute. All functions raise ClientError."""

from __future__ import annotations

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.schema.attribute_types import attribute_type
from ha.client import changes, constraints
from ha.client.proposals import Proposal, read_cluster
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import masked
from ha.config.form.constraints import RESOURCE_ATTRIBUTES
from ha.config.form.mistakes import quoted
from ha.mgmtd.forms.entries import at_their_fields, checked, require_new_name
from ha.mgmtd.forms.model import Entries, FieldError, FormField, FormSection, WebForm
from ha.root import Root

_ADVANCED = "Advanced settings"
_ROLE = FormField(
    "role",
    "Role",
    "For a promotable clone",
    type="select",
    choices=("Started", "Promoted", "Unpromoted"),
    fold=_ADVANCED,
)
_RESOURCE = FormField("rsc", "Resource", type="select", required=True)
_SCORE = FormField(
    "score", "Score", "INFINITY means always, -INFINITY never, and a number is a preference", type="score",
    default="INFINITY", choices=("INFINITY", "100", "-100", "-INFINITY"),
)  # fmt: skip
_FIELDS = {
    "location": (
        _RESOURCE, FormField("node", "Node", type="select", required=True),
        replace(_SCORE, summary="The node with the highest score wins. -INFINITY keeps the resource off this node"),
        _ROLE,
    ),
    "colocation": (
        _RESOURCE, FormField("with-rsc", "With", "This one is placed first", type="select", required=True), _SCORE,
        replace(_ROLE, key="rsc-role"), replace(_ROLE, key="with-rsc-role", label="Role of the other"),
    ),
    "order": (
        FormField("first", "First", type="select", required=True),
        FormField("then", "Then", type="select", required=True),
        FormField(
            "kind", "Kind", "Optional applies only if both act anyway. Serialize only keeps them from overlapping",
            type="select", default="Mandatory",
        ),
        FormField("first-action", "First action", type="select", default="start", fold=_ADVANCED),
        FormField("then-action", "Then action", type="select", fold=_ADVANCED),
    ),
    "ticket": (_RESOURCE, FormField("loss-policy", "Loss policy", type="select", default="stop")),
}  # fmt: skip
_FOR_SETS_TOO = ("kind", "loss-policy")
_ABOUT = {
    "location": "Make a resource prefer or avoid a node.",
    "colocation": "Keep a resource with another one, or apart from it.",
    "order": "Start one resource before another, and stop them in reverse.",
}
_ARGUMENTS = {
    "rsc": "resource", "with-rsc": "other", "rsc-role": "role", "with-rsc-role": "with_role",
    "first-action": "first_action", "then-action": "then_action",
}  # fmt: skip


def listed(root: Root, cib: Element, resource: str | None) -> list[constraints.Constraint]:
    """Return `constraints.configured`, with masks for the secrets in rules."""
    wanted = {each.id for each in constraints.configured(root, resource)}
    shown = masked(cib, declared_secrets(None, cib)).iterfind("configuration/constraints/*")
    return [constraints.described(each) for each in shown if each.get("id") in wanted]


def new(root: Root, cib: Element, kind: str) -> WebForm:
    """Return the form for a new "location", "colocation" or "order"."""
    name = FormField("id", "Name", "By default it is made from the resources", type="name", fold=_ADVANCED)
    sections = [FormSection(kind.capitalize(), [*_fields(root, cib, kind), name])]
    return WebForm(f"New {kind} constraint", sections, _ABOUT[kind])


def existing(root: Root, cib: Element, name: str) -> WebForm:
    """Return the form for a constraint. Its rules, sets and pattern have no fields."""
    element = constraints.definition(masked(cib, declared_secrets(None, cib)), name)
    constraint, is_plain = constraints.described(element), element.find("*") is None
    fields = []
    for field in _fields(root, cib, constraint.kind):
        if value := element.get(field.key):
            fields.append(replace(field, value=value, fold="", required=field.required or field.key == "score"))
        elif not field.required and (is_plain or field.key in _FOR_SETS_TOO):
            fields.append(replace(field, default="") if field.key == "score" else field)
    about = "" if is_plain else "Its rules and sets stay as they are. Change those under Configuration."
    return WebForm(f"Edit {name}", [FormSection(constraint.kind.capitalize(), fields, about)], constraint.text)


def _fields(root: Root, cib: Element, kind: str) -> list[FormField]:
    paths = ("resources/*", "resources/group/primitive", "tags/tag")  # the scheduler ignores the inside of a clone
    names = sorted(each.get("id", "") for path in paths for each in cib.iterfind(f"configuration/{path}"))
    choices = dict.fromkeys(RESOURCE_ATTRIBUTES, tuple(names))
    if kind == "location":
        choices["node"] = tuple(node.name for node in read_cluster(root).nodes)
    return [
        replace(each, choices=choices.get(each.key, each.choices or attribute_type(f"rsc_{kind}", each.key).words))
        for each in _FIELDS[kind]
    ]


def create(root: Root, kind: str, values: Entries) -> Proposal:
    """Plan a new constraint."""
    cib = changes.current_cib(root)
    entries = _checked(new(root, cib, kind), values)
    if "id" in entries:
        require_new_name(cib, "id", entries["id"])
    arguments = {_ARGUMENTS.get(key, key): value for key, value in entries.items()}
    with at_their_fields(lambda finding: finding.key if finding.key in entries else ""):
        proposal: Proposal = getattr(constraints, kind)(root, **arguments)
    return proposal


def edit(root: Root, name: str, values: Entries) -> Proposal:
    """Plan changes of a constraint."""
    entries = _checked(existing(root, changes.current_cib(root), name), values)
    with at_their_fields(lambda finding: finding.key if finding.key in entries else ""):
        return constraints.set_attributes(root, name, {key: value or None for key, value in entries.items()})


def _checked(form: WebForm, values: Entries) -> dict[str, str]:
    entries = checked(form, values)
    if score := entries.get("score"):
        entries["score"] = score.strip() and constraints.spelled_score(score.strip())
        if not entries["score"] or not attribute_type("rsc_location", "score").allows(entries["score"]):
            raise FieldError({"score": f"invalid score {quoted(score)}: expected an integer, INFINITY or -INFINITY"})
    return entries
