# SPDX-License-Identifier: GPL-2.0-or-later
"""From a form and the current CIB to the new configuration."""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import is_same_node, node_key
from ha.cib.model.document import attributes_of
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.sections import SECTIONS as CIB_SECTIONS
from ha.cib.model.sections import configuration_of
from ha.config.agents import Agent, Catalog
from ha.config.form.advice import Primitive, agent_of, complete_agent, complete_operations
from ha.config.form.check_intervals import shorten_intervals
from ha.config.form.checking import as_cib, check
from ha.config.form.clone_notifications import may_set_notify, supply_notify
from ha.config.form.constraints import RESOURCE_ATTRIBUTES, id_words
from ha.config.form.drafts import Draft, Item, Remarks, Secret
from ha.config.form.fields import POINTERS, Element
from ha.config.form.member_order import settle_order
from ha.config.form.mistakes import MAX_MISTAKES, FormError, Mistake, Place, quoted
from ha.config.form.operation_defaults import OperationDefaults
from ha.config.form.partial.resources import place_resources
from ha.config.form.partial.sections import kept_elements
from ha.config.form.preserved import CLONE_TAGS, RESOURCE_TAGS, is_temporary_constraint
from ha.config.form.remote_nodes import is_connection_draft, take_connections
from ha.config.form.resources import is_fence_device, read_fence_device, read_resource
from ha.config.form.tree import Form, Node
from ha.config.form.updating import Updater
from ha.config.form.vocabulary import NESTED_KEYS, PARTS, SECTIONS, Expectation, read_expectation
from ha.config.remote_nodes import defined_nodes, is_connection
from ha.lrm.model.alerts import STORED_WEBHOOK
from ha.runner import secrets

__all__ = ["Expectation", "Merged", "Secret", "add", "merge"]

_APPENDABLE = ("resources", "constraints", "fencing", "nodes", "alerts")


class Merged(Struct, frozen=True):
    configuration: Element
    """The new <configuration>. Elements that the file does not change are byte for byte as before."""
    secrets: list[Secret]
    """The CIB has `lrm://` for these. The caller reads the values and stores them."""
    expectations: list[Expectation]
    new_nodes: dict[str, Place]
    """Cluster nodes that the file lists and the CIB did not have. On a running cluster, they are likely typos."""
    drafts: Mapping[str, Draft]
    """What the file says about each id. Use `place`."""
    warnings: tuple[Mistake, ...] = ()
    """What the file may mean differently than its author thinks."""
    listed_nodes: frozenset[str] = frozenset()
    """The keys (`node_key`) of the nodes that the file lists."""

    def place(self, element_id: str, key: str | None = None) -> Place | None:
        """Return where the file describes an element, or None if it does not.

        `key` narrows the place to an attribute of the element, or to one of its parameters or meta attributes.
        """
        draft = self.drafts.get(element_id)
        if draft is None:
            return None
        attribute = "type" if key == "agent" else key
        if attribute in draft.places:
            return draft.places[attribute]
        pairs = (pair for each in draft.children for pair in each.children if pair.tag == "nvpair")
        return next((pair.place for pair in pairs if key and pair.attributes.get("name") == key), draft.place)


def merge(form: Form, cib: Element, advice: Catalog | None = None) -> Merged:
    """Return the configuration of `cib` with the sections of `form` in place of its own. Raises FormError.

    A partial form replaces single entries instead.
    Without `advice`, agents need their full names, and no operations are added.
    """
    return _merge(form, cib, advice, is_adding=False)


def add(form: Form, cib: Element, advice: Catalog | None = None) -> Merged:
    """Like `merge`, but append resources, constraints, fencing, connections and alerts, and delete nothing."""
    assert set(form.sections) <= set(_APPENDABLE), form.sections.keys()
    return _merge(form, cib, advice, is_adding=True)


def _merge(form: Form, cib: Element, catalog: Catalog | None, *, is_adding: bool) -> Merged:
    remarks = Remarks()
    mistakes = remarks.mistakes
    given = Item(Node(form.sections), Place(form.source), remarks).entries(SECTIONS)
    drafts = _read_sections(given)
    expectations = list(map(read_expectation, given["expect"].items())) if "expect" in given else []
    found_secrets = list(_secrets(drafts, mistakes))
    _raise_any(mistakes)

    old = configuration_of(cib)
    if is_adding:
        drafts.pop("nodes", None)
    listed = {node_key(each.attributes["uname"]) for each in drafts["nodes"].children} if "nodes" in drafts else None
    new_nodes = _complete_nodes(drafts["nodes"], cib, _remote_names(drafts, old)) if "nodes" in drafts else {}
    if "nodes" in drafts and not form.is_partial:
        _add_unlisted_nodes(drafts["nodes"], old)
    if "resources" in drafts:
        if form.is_partial:
            _raise_any(list(place_resources(drafts["resources"], old)))
        _raise_any(list(_complete_resources(drafts, old, catalog, is_partial=form.is_partial)))

    def kept_of(tag: str) -> Iterable[Element]:
        if is_adding or tag not in drafts:
            return old.iterfind(f"{tag}/*")
        return kept_elements(tag, drafts, old) if form.is_partial else _kept(tag, drafts[tag], old, given)

    kept_resources = list(kept_of("resources"))
    _resolve_names(drafts, kept_resources)
    kept = {*kept_resources, *(each for tag in drafts if tag != "resources" for each in kept_of(tag))}
    if (is_adding or form.is_partial) and "resources" in drafts:
        for draft in (each for each in drafts["resources"].children if not is_connection_draft(each)):
            draft.is_ordered = True  # at the end, a fence device cannot shift the placement of other resources

    warnings = [] if form.is_partial else list(_null_sections(form, old))
    warnings += settle_order(drafts["resources"], old) if "resources" in drafts else ()
    warnings += (warning for section in drafts.values() for each in section.walk() for warning in each.warnings)
    warnings += _blank_values(remarks.blanks, {each.place for each in warnings})

    updater = Updater(old, drafts.values(), kept)
    built = {tag: updater.section(draft, old.find(tag)) for tag, draft in drafts.items()}
    _raise_any(updater.mistakes)
    configuration = etree.Element("configuration", attributes_of(old))
    configuration.extend([built.pop(each.tag) if each.tag in built else copy.deepcopy(each) for each in old])
    configuration.extend(built[tag] for tag in CIB_SECTIONS if len(built.get(tag, ())))
    _drop_orphaned_moves(configuration, old, updater.origins)
    if listed is not None and not form.is_partial:
        _drop_orphaned_nodes(configuration, old, listed)
    root = as_cib(configuration, cib)
    guard.respell(root, cib)
    _raise_any(list(islice(check(root, cib, updater.origins, form), MAX_MISTAKES)))
    root.remove(configuration)
    by_id = _by_id(drafts, updater.origins)
    return Merged(
        configuration, found_secrets, expectations, new_nodes, by_id, tuple(warnings), frozenset(listed or ())
    )


def _null_sections(form: Form, old: Element) -> Iterator[Mistake]:
    """Yield a warning for each null section that has entries in the CIB: the author may have meant to delete them."""
    for name, node in form.sections.items():
        tags = [name] if name == "resources" else [part.kind.tag for part in PARTS if part.section == name]
        if node.value is None and node.blank == "null" and any(old.find(f"{tag}/*") is not None for tag in tags):
            empty = "[]" if name == "constraints" else "{}"
            text = f"this section is null, so it stays as it is. To empty it, write '{name}: {empty}'"
            yield Mistake(Place(form.source, node.line, name), text)


def _blank_values(blanks: Mapping[Place, str], warned: Collection[Place]) -> Iterator[Mistake]:
    """Yield a warning for each key without a value, as a template leaves it for a variable that is not set.

    A section gets none: it is then empty, and the plan shows what that deletes.
    """
    places = (each for each in blanks if each not in warned and each.key not in SECTIONS)
    blank = sorted(places, key=lambda each: (not blanks[each], each.line, each.key))
    for place in blank[:MAX_MISTAKES]:
        sign = blanks[place]
        remedy = f"quote text that begins with {quoted(sign)}" if sign else "give one, or write null to leave it out"
        yield Mistake(place, "the value is missing, so nothing is set", remedy)
    if more := blank[MAX_MISTAKES:]:
        yield Mistake(Place(more[0].source, more[0].line), f"further missing values: {len(more)}")


def _raise_any(mistakes: list[Mistake]) -> None:
    if mistakes:
        raise FormError(*sorted(dict.fromkeys(mistakes), key=lambda each: each.place.line)[:MAX_MISTAKES])


def _read_sections(given: Mapping[str, Item]) -> dict[str, Draft]:
    """Return a draft for each section of the CIB that the file sets, by tag."""
    nested = {section: given[section].entries(keys) for section, keys in NESTED_KEYS.items() if section in given}
    drafts = {
        part.kind.tag: part.kind.read_entries(nested[part.section] if part.is_nested else given, given[part.section])
        for part in PARTS
        if part.section in given
    }
    connections = take_connections(drafts["nodes"]) if "nodes" in drafts else []
    if owner := given.get("resources") or given.get("fencing") or (given["nodes"] if connections else None):
        drafts["resources"] = resources = Draft("resources", owner.place)
        if devices := nested.get("fencing", {}).get("devices"):
            resources.children.extend(read_fence_device(*entry) for entry in devices.entries().items())
        resources.children.extend(connections)
        if "resources" in given:
            resources.children.extend(read_resource(*entry) for entry in given["resources"].ordered_entries().items())
            resources.former_order = given["resources"].former_order
    return drafts


def _with_parents(draft: Draft, parents: tuple[Draft, ...] = ()) -> Iterator[tuple[Draft, tuple[Draft, ...]]]:
    yield draft, parents
    for child in draft.children:
        yield from _with_parents(child, (*parents, draft))


def _secrets(drafts: Mapping[str, Draft], mistakes: list[Mistake]) -> Iterator[Secret]:
    seen: dict[tuple[str, str], Secret] = {}
    for pair, parents in (each for section in drafts.values() for each in _with_parents(section)):
        if pair.secret is None:
            continue
        is_webhook = pair.tag == "recipient"
        owner, name = (parents[-1], STORED_WEBHOOK) if is_webhook else (parents[-2], pair.attributes.get("name", ""))
        resource = owner.attributes.get("id", "")
        secret = replace(pair.secret, resource=resource, parameter=name)
        first = seen.setdefault((resource, name), secret)
        if not is_webhook and (owner.tag not in ("primitive", "alert") or parents[-1].tag != "instance_attributes"):
            text = "only a parameter of a primitive resource, a fence device or an alert can be a secret"
            mistakes.append(Mistake(pair.place, text))
        elif not (secrets.NAME.fullmatch(resource) and secrets.NAME.fullmatch(name)):
            mistakes.append(Mistake(pair.place, "a secret needs resource and parameter names in ASCII, without spaces"))
        elif not (secret.file or secret.env):
            mistakes.append(Mistake(pair.place, "the name of the file or environment variable is empty"))
        elif first is secret:
            yield secret
        elif is_webhook:
            mistakes.append(Mistake(pair.place, "an alert can have only one stored webhook", "write a second alert"))
        elif (first.file, first.env) != (secret.file, secret.env):
            mistakes.append(
                Mistake(pair.place, f"the secret {quoted(name)} has another source on line {first.place.line}")
            )


def _remote_names(drafts: Mapping[str, Draft], old: Element) -> set[str]:
    """Return the keys of the remote and guest nodes that the file or the old configuration defines."""
    names = {node.name for node in defined_nodes(old)}
    for draft in drafts["resources"].walk() if "resources" in drafts else ():
        if is_connection_draft(draft):
            names.add(draft.attributes["id"])
        elif draft.tag == "nvpair" and draft.attributes.get("name") == "remote-node":
            names.add(draft.attributes.get("value", ""))
    return set(map(node_key, names))


def _complete_nodes(nodes: Draft, cib: Element, remote_names: Collection[str]) -> dict[str, Place]:
    """Give existing nodes their ids. Return the cluster nodes that are new."""
    existing: dict[str, list[Element]] = {}
    for node in cib.iterfind("configuration/nodes/node"):
        existing.setdefault(node_key(node.get("uname", "")), []).append(node)
    state_ids = {node_key(state.get("uname", "")): state.get("id") for state in cib.iterfind("status/node_state")}
    new: dict[str, Place] = {}
    seen: set[str] = set()
    for draft in list(nodes.children):
        name = draft.attributes["uname"]
        if others := existing.get(node_key(name)):
            old = min(others, key=lambda each: each.get("uname") != name)
            others.remove(old)
            own = {key: value for key, value in attributes_of(old).items() if key in ("id", "uname", "type")}
            draft.attributes = own | draft.attributes | {key: own[key] for key in ("id", "uname") if key in own}
        elif node_key(name) in seen and "id" not in draft.attributes:
            raise FormError(Mistake(draft.place, f"node {quoted(name)} is listed twice; case makes no difference"))
        elif draft.is_only_a_connection:
            nodes.children.remove(draft)
        else:
            draft.attributes.setdefault("id", state_ids.get(node_key(name)) or name)
            if node_key(name) in remote_names and is_same_node(draft.attributes["id"], name):
                draft.attributes.setdefault("type", "remote")
            if draft.attributes.get("type") != "remote":
                new[name] = draft.place
        seen.add(node_key(name))
    return new


def _add_unlisted_nodes(nodes: Draft, old: Element) -> None:
    """Add the nodes that the file lacks, without their settings."""
    listed = {(each.attributes["id"], each.attributes["uname"]) for each in nodes.children}
    unlisted = (each for each in old.iterfind("nodes/node") if (each.get("id"), each.get("uname")) not in listed)
    nodes.children.extend(Draft("node", nodes.place, attributes_of(node), is_ordered=False) for node in unlisted)


def _complete_resources(
    drafts: Mapping[str, Draft], old: Element, catalog: Catalog | None, *, is_partial: bool
) -> Iterator[Mistake]:
    """Give clones their ids and notifications, and primitives their full agent names and their operations."""
    resources = drafts["resources"]
    existing = {each.get("id"): each for each in old.iter(*RESOURCE_TAGS)}
    for clone in (each for each in resources.children if each.tag in CLONE_TAGS and "id" not in each.attributes):
        content_id = clone.children[-1].attributes["id"]
        parent = existing[content_id].getparent() if content_id in existing else None
        known_id = parent.get("id") if parent is not None and parent.tag in CLONE_TAGS else None
        clone.attributes["id"] = known_id or derive_id(content_id, clone.tag)
    primitives = [each for each in _with_parents(resources) if each[0].tag in ("primitive", "template")]
    for draft, _ in primitives:
        yield from complete_agent(draft, existing.get(draft.attributes["id"]), catalog)
    if catalog is not None:
        catalog.load(filter(None, (agent_of(draft) for draft, _ in primitives)))
    supplies_notify = catalog is not None and not _defaults_set_notify(drafts, old, is_partial=is_partial)
    defaults = OperationDefaults(drafts.get("op_defaults"), old, is_partial=is_partial)
    templates = {draft.attributes["id"]: draft for draft, _ in primitives if draft.tag == "template"}
    templates = {draft.name: draft for draft in templates.values() if draft.name} | templates
    for draft, parents in primitives if supplies_notify else ():
        agent = _definition(draft, templates, existing)[0]
        if agent is not None and len(parents) > 1 and parents[1].tag in CLONE_TAGS:
            supply_notify(parents[1], draft, agent, existing.get(draft.attributes["id"]))
    for draft, parents in sorted(primitives, key=lambda each: each[0].tag != "template"):
        agent, inherited = _definition(draft, templates, existing)
        primitive = Primitive(draft, agent, parents[1:], existing.get(draft.attributes["id"]), inherited)
        complete_operations(primitive, catalog, defaults)
    shorten_intervals([draft for draft, _ in primitives], existing)


def _defaults_set_notify(drafts: Mapping[str, Draft], old: Element, *, is_partial: bool) -> bool:
    given = [drafts["rsc_defaults"].as_element()] if "rsc_defaults" in drafts else []
    stored = old.findall("rsc_defaults") if is_partial or not given else []
    return any(map(may_set_notify, (*given, *stored)))


def _definition(
    draft: Draft, templates: Mapping[str, Draft], existing: Mapping[str | None, Element]
) -> tuple[Agent | None, list[str | None]]:
    """Return a primitive's agent, and the names of the operations that it has from its template."""
    name = draft.attributes.get("template")
    if name is None:
        return agent_of(draft), []
    template = templates[name].as_element() if name in templates else existing.get(name)
    if template is None or template.xpath("operations/@id-ref | operations/op/@id-ref"):
        return None, []  # nothing can be advised without knowing the template's operations
    agent = Agent(*(template.get(key, "") for key in ("class", "provider", "type")))
    return agent, [op.get("name") for op in template.iterfind("operations/op")]


def _kept(tag: str, draft: Draft, old: Element, given: Collection[str]) -> set[Element]:
    """Return the entries of an old section that stay although the file sets the section."""
    entries = old.findall(f"{tag}/*")
    listed = {each.attributes.get("id") for each in draft.walk() if each.tag != "resource_ref"}
    if tag == "constraints":
        return {each for each in entries if is_temporary_constraint(each) and each.get("id") not in listed}
    return {each for each in entries if _is_resource_kept(each, given, listed)} if tag == "resources" else set()


def _is_resource_kept(resource: Element, given: Collection[str], listed: Collection[str | None]) -> bool:
    if is_fence_device(resource):
        return "fencing" not in given and resource.get("id") not in listed
    if is_connection(resource):
        return not ("nodes" in given and "resources" in given) and resource.get("id") not in listed
    return "resources" not in given


def _resolve_names(drafts: Mapping[str, Draft], kept: Collection[Element]) -> None:
    """Replace the names in constraints, tags and templates by ids, and name the constraints after those.

    A key stands for its resource's `id`. In a constraint, a cloned resource stands for its clone.
    """
    resources = (
        [each for each in drafts["resources"].walk() if each.tag in RESOURCE_TAGS] if "resources" in drafts else []
    )
    clones = {each.children[-1].attributes["id"]: each.attributes["id"] for each in resources if each.tag in CLONE_TAGS}
    for clone in (each for each in kept if each.tag in CLONE_TAGS):
        clones.update((each.get("id", ""), clone.get("id", "")) for each in clone.iterchildren("primitive", "group"))
    ids = {derive_id(content, "clone"): clone for content, clone in clones.items()}
    ids.update((each.name, each.attributes["id"]) for each in resources if each.name is not None)
    ids.update((each.attributes["id"],) * 2 for each in resources)
    ids.update((each.get("id", ""),) * 2 for top in kept for each in top.iter(*RESOURCE_TAGS))

    def resolve(draft: Draft, attribute: str, outer: Mapping[str, str]) -> None:
        if (name := draft.attributes.get(attribute)) is not None:
            name = ids.get(name, name)
            draft.attributes[attribute] = outer.get(name, name)

    for resource in resources:
        resolve(resource, "template", {})
    for tag in drafts["tags"].children if "tags" in drafts else ():
        for member in tag.children:
            resolve(member, "id", {})
    for constraint in drafts["constraints"].children if "constraints" in drafts else ():
        members = [each for each in constraint.walk() if each.tag == "resource_ref"]
        for draft, attribute in (
            *((constraint, name) for name in RESOURCE_ATTRIBUTES),
            *((each, "id") for each in members),
        ):
            resolve(draft, attribute, {} if constraint.is_exact else clones)
        constraint.id_words = id_words(
            constraint.tag, constraint.attributes, [each.attributes["id"] for each in members]
        )


def _drop_orphaned_moves(configuration: Element, old: Element, from_file: Collection[Element]) -> None:
    """Remove the moves and bans of resources that the file deletes."""
    deleted = {each.get("id") for each in old.iter(*RESOURCE_TAGS)}
    deleted -= {each.get("id") for each in configuration.iter(*RESOURCE_TAGS)}
    for section in configuration.iterchildren("constraints"):
        for each in list(section):
            if is_temporary_constraint(each) and each.get("rsc") in deleted and each not in from_file:
                section.remove(each)


def _drop_orphaned_nodes(configuration: Element, old: Element, listed: Collection[str]) -> None:
    """Remove the entries of the remote and guest nodes that the file deletes, unless it still lists them."""
    deleted = {node_key(node.name) for node in defined_nodes(old)} - set(listed)
    deleted -= {node_key(node.name) for node in defined_nodes(configuration)}
    for section in configuration.iterchildren("nodes"):
        for each in section.findall("node[@type='remote']"):
            if node_key(each.get("uname", "")) in deleted:
                section.remove(each)


def _by_id(sections: Mapping[str, Draft], origins: Mapping[Element, Draft]) -> dict[str, Draft]:
    """Index the drafts by id. Sections are also found by their tag, and nodes by their name."""
    drafts = dict(sections)
    drafts.update((draft.attributes["uname"], draft) for draft in origins.values() if draft.tag == "node")
    owners = ((element.get("id"), draft) for element, draft in origins.items() if draft.tag not in POINTERS)
    drafts.update((identity, draft) for identity, draft in owners if identity is not None)
    return drafts
