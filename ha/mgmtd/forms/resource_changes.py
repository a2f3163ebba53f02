# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans what was entered in the form of a resource. All functions raise ClientError, and no message has a secret.

Unless `for_writing`, a proposal has masks for the entered secrets, and may only be shown: see `masked_cib`.
"""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.client import changes, resources
from ha.client.editing.check_intervals import shorten_for_new_check
from ha.client.editing.editor import Editor
from ha.client.editing.operations import sets_interval
from ha.client.editing.values import Values
from ha.client.proposals import Proposal, Proposer
from ha.client.secrets.masked_cib import for_plan
from ha.config.validation.finding import Finding
from ha.lib.masking import mask, secrets_in
from ha.mgmtd.forms import resource_forms
from ha.mgmtd.forms.entries import at_field, at_their_fields, checked, require_new_name, under
from ha.mgmtd.forms.model import Entries, FieldError, WebForm
from ha.mgmtd.forms.operation_fields import settings_of
from ha.mgmtd.forms.pair_fields import TAGS
from ha.mgmtd.forms.resource_forms import definition, groups
from ha.root import Root


def create(root: Root, kind: str, values: Entries, *, for_writing: bool) -> Proposal:
    """Plan a new "resource" or "device"."""
    cib = changes.current_cib(root)
    form = resource_forms.new(root, cib, kind, values.get("agent", ""))

    def propose(entries: Entries) -> Proposal:
        name, group, clone = entries["name"], entries.get("group"), entries.get("clone")
        require_new_name(cib, "name", name)
        if group == name:
            raise FieldError({"group": "a group needs another name than its member"})
        if group and group not in groups(cib):
            require_new_name(cib, "group", group)
        elif group and clone:
            raise FieldError({"clone": f"only a new group can be cloned, and {group} exists already"})
        operations = under("op.", entries)
        monitor = operations.pop("monitor.interval", None)
        return resources.create(
            root, name, entries["agent"], under("params.", entries), group=group, clone=clone == "clone",
            promotable=clone == "promotable", monitor=monitor, meta=under("meta.", entries), operations=operations,
            stopped="stopped" in entries,
        )  # fmt: skip

    return _proposed(form, values, {}, propose, for_writing=for_writing)


def edit(root: Root, name: str, values: Entries, *, for_writing: bool) -> Proposal:
    """Plan changes of a resource's own element. Its members, its clone and all other settings stay as they are."""
    proposer = Proposer(root)
    form, element = resource_forms.existing(root, proposer.before, name), definition(proposer.before, name)
    stored = {"description": element.get("description", "")}
    for prefix, tag in TAGS.items():
        stored |= {prefix + each.get("name", ""): each.get("value", "") for each in element.iterfind(f"{tag}/nvpair")}

    def propose(entries: Entries) -> Proposal:
        _set_pairs(proposer.editor, element, entries)
        configuration = proposer.configuration()
        edited = definition(configuration, name)
        if description := entries.get("description"):
            edited.set("description", description)
        elif description is not None:
            del edited.attrib["description"]
        if settings := settings_of(entries):
            resources.change_operations(configuration, name, settings, None, proposer.catalog)
        shortened = []
        if not sets_interval(settings):
            shortened = shorten_for_new_check(proposer.before, configuration, name, proposer.catalog)
        if "group" in entries:
            if entries["group"] not in ("", *groups(configuration)):
                require_new_name(proposer.before, "group", entries["group"])
            _regroup(edited, entries["group"])
        proposal = proposer.propose(configuration=configuration, check=True)
        return replace(proposal, warnings=(*proposal.warnings, *shortened))

    return _proposed(form, values, stored, propose, for_writing=for_writing)


def _set_pairs(editor: Editor, element: Element, entries: Entries) -> None:
    """Write parameters and meta attributes. A new pair stays out of a set that other resources refer to."""
    name = element.get("id", "")
    referred = {each.get("id-ref") for each in element.getroottree().iterfind(".//*[@id-ref]")}
    for prefix, tag in TAGS.items():
        own = [each for each in element.iterfind(f"{tag}[@id]") if each.get("id") not in referred]
        holders = {pair.get("name"): each.get("id") for each in own for pair in each.iterfind("nvpair")}
        usual = next((each.get("id") for each in own if each.find("rule") is None), None) or editor.unused_id(name, tag)
        for key, value in under(prefix, entries).items():
            pairs = Values(editor, tag, holders.get(key, usual))
            with at_field(prefix + key):
                current = editor.reload().whole_resource(name).orig_xml
                if value:
                    pairs.set(current, key, value)
                else:
                    pairs.delete(current, key)


def _regroup(primitive: Element, group: str) -> None:
    """Move a primitive to the end of a group, which may be new, or with "" out of its group."""
    parent, section = next(primitive.iterancestors()), next(primitive.iterancestors("resources"))
    if parent.tag == "group" and len(parent.findall("primitive")) == 1:
        raise FieldError({"group": f"it is the only member of {parent.get('id')}, and a group cannot be empty"})
    target = groups(section).get(group) if group else section
    (etree.SubElement(section, "group", id=group) if target is None else target).append(primitive)


def _proposed(
    form: WebForm, values: Entries, stored: Entries, propose: Callable[[Entries], Proposal], *, for_writing: bool
) -> Proposal:
    """Check the values and call `propose`. Mistakes stand at their fields, and the entered secrets are masked."""
    fields = form.fields
    declared = {field.label for field in fields.values() if field.type == "password"}
    names = {key: key.partition(".")[2] for key in values if key.startswith((*TAGS, "description"))}
    secrets = secrets_in(((name, values[key]) for key, name in names.items()), declared)

    def key_of(finding: Finding) -> str:
        keys = [prefix + finding.key for prefix in TAGS]
        return next((key for known in (values, fields) for key in keys if key in known), "")

    try:
        entries = checked(form, values)
        for key in () if for_writing else filter(entries.get, names):
            seen = fields[key].value if key in fields else None
            entries[key] = for_plan(names[key], entries[key], stored.get(key), seen, declared)
        with at_their_fields(key_of):
            proposal = propose(entries)
    except FieldError as error:
        raise FieldError({key: mask(text, secrets) for key, text in error.fields.items()}) from None
    return replace(proposal, warnings=tuple(mask(text, secrets) for text in proposal.warnings))
