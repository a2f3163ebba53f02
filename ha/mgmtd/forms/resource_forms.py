# SPDX-License-Identifier: GPL-2.0-or-later
"""The forms for resources and fence devices. They contain no secret. All functions raise ClientError."""

from __future__ import annotations

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.model.sections import configuration_of
from ha.client import agents
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import masked
from ha.client.source.names import unknown_name
from ha.config.agents import Agent, AgentError, Metadata, installed_catalog
from ha.config.form.resources import FENCE_CLASS
from ha.config.validation.tree import Tree
from ha.mgmtd.forms import operation_fields, pair_fields
from ha.mgmtd.forms.entries import at_field
from ha.mgmtd.forms.model import FieldError, FormField, FormSection, WebForm
from ha.root import Root

_TAGS = ("primitive", "group", "clone", "master", "bundle")
_CLONE = FormField(
    "clone", "Clone", "Run it, or its new group, on several nodes", type="select", choices=("clone", "promotable"),
    default="one instance",
)  # fmt: skip
_STOPPED = FormField(
    "stopped", "Create stopped", "Until you start it, its failures get no node fenced", type="flag", choices=("true",)
)


def new(root: Root, cib: Element, kind: str, agent_name: str) -> WebForm:
    """Return the form for a new "resource" or "device". Without an agent, it only asks for the name and the agent."""
    is_device = kind == "device"
    title = "New fence device" if is_device else "New resource"
    installed = (each for each in agents.list_agents(root) if each.name.startswith(f"{FENCE_CLASS}:") == is_device)
    example = "Such as fence_ipmilan or fence_virsh" if is_device else "Such as IPaddr2, Filesystem or systemd:nginx"
    naming = FormSection("Name and agent", [
        FormField("name", "Name", type="name", required=True),
        FormField("agent", "Agent", example, choices=tuple(each.short_name for each in installed), required=True),
    ])  # fmt: skip
    if not agent_name:
        return WebForm(title, [naming])
    with at_field("agent"):
        agent, metadata = agents.metadata_of(root, agent_name)
    if (agent.agent_class == FENCE_CLASS) != is_device:
        flaw = "is not a fence agent" if is_device else "is a fence agent; add a fence device under Fencing"
        raise FieldError({"agent": f"{agent} {flaw}"})
    parameters, operations = pair_fields.parameter_section(agent, metadata), operation_fields.new_section(metadata)
    meta = pair_fields.meta_section(Tree(configuration_of(cib)))
    if is_device:
        return WebForm(title, [naming, parameters, operations, meta])
    return WebForm(title, [
        naming, parameters, FormSection("Placement", [_group_field(cib), _CLONE, _STOPPED]),
        pair_fields.clone_section(needs=_CLONE.key), operations, pair_fields.check_section(agent),
        pair_fields.preflight_section(), meta,
    ])  # fmt: skip


def existing(root: Root, cib: Element, name: str) -> WebForm:
    """Return the form for a primitive, group, clone or bundle."""
    real, declared = definition(cib, name), declared_secrets(root, cib)
    configuration = configuration_of(masked(cib, declared))
    tree, shown = Tree(configuration), definition(configuration, name)
    agent, parent = tree.agent_of(shown), next(shown.iterancestors())
    general = [FormField("description", "Description", value=shown.get("description", ""))]
    sections = [FormSection("General", general)]
    if agent is not None:
        metadata = _metadata_or_reason(root, agent)
        sections.append(pair_fields.parameter_section(agent, metadata))
        sections.append(operation_fields.stored_section(configuration, shown, metadata))
        if agent.agent_class != FENCE_CLASS:
            sections += [pair_fields.check_section(agent), pair_fields.preflight_section()]
            if parent.tag in ("resources", "group"):
                general.append(replace(_group_field(cib), value=parent.get("id", "")))
    elif shown.find("instance_attributes") is not None:
        sections.append(FormSection("Parameters", [], "Its members inherit them.", prefix="params."))
    if shown.tag in ("clone", "master"):
        sections.append(pair_fields.clone_section())
    sections = pair_fields.StoredPairs(tree, shown, real, declared).fill([*sections, pair_fields.meta_section(tree)])
    related = tuple(each.get("id", "") for each in (*shown.iterancestors(*_TAGS), *shown.iterchildren(*_TAGS)))
    return WebForm(f"Edit {name}", sections, "Only the fields that you change are written.", related)


def definition(root: Element, name: str) -> Element:
    """Return a resource's element in a <cib> or <configuration>."""
    known = {each.get("id", ""): each for each in root.iter(*_TAGS)}
    if name not in known:
        raise unknown_name("resource", name, known)
    return known[name]


def groups(root: Element) -> dict[str, Element]:
    return {each.get("id", ""): each for each in root.iter("group")}


def _group_field(cib: Element) -> FormField:
    summary = "An existing or a new group. A resource joins it as the last member"
    return FormField("group", "Group", summary, type="name", choices=tuple(groups(cib)))


def _metadata_or_reason(root: Root, agent: Agent) -> Metadata:
    """Return the metadata, or only a summary of why there is none: the agent may be on other nodes alone."""
    try:
        return installed_catalog(root).metadata(agent)
    except AgentError as error:
        return Metadata(summary=str(error))
