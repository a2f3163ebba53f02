# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists the changes that an operator could make to get a resource onto a node, each with its command and CIB edit.

They are only candidates, which `search` tries out. From mildest to most drastic, they undo an earlier move, ban or
failure, bring the node back, enable the resource, change one score, move the resource, or delete a constraint.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from shlex import quote
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language import scores
from ha.cib.language.history import FIRST_STARTS, NOT_CONFIGURED, OUR_ORIGINS, parse_transition_key
from ha.cib.language.node_names import is_same_node
from ha.cib.language.options import ClusterOptions
from ha.cib.language.scores import readable
from ha.cib.language.stop_bans import read_stop_bans, with_stop_bans
from ha.cib.language.survivor import set_quorum
from ha.cib.language.values import is_true
from ha.cib.language.xml_text import quoteattr
from ha.pe.core.status.failcounts import base_name
from ha.pe.explain.recorded_run import Judgement, lineage, subject
from ha.pe.model.cluster import Node, Resource
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import has_failed_admission, primitives, standby_remedy

BLOCKING_OPTIONS = (ClusterOptions.stop_all_resources, ClusterOptions.maintenance_mode)
"""The options that keep every resource from starting while they are true."""


class Change(NamedTuple):
    """One change that an operator could make."""

    words: str
    """The description, which begins with a verb."""
    command: str
    """The commands that make the change, one per line. Empty if there is no such command."""
    apply: Callable[[Element], None]
    """Makes the change in a CIB tree."""
    paths: tuple[str, ...] | None = None
    """The elements that it edits or removes; it may also add a constraint of the resource. None if it does more."""

    def and_then(self, other: Change) -> Change:
        """Return a change that applies this one and then `other`. The two must not touch the same elements."""

        def apply(root: Element) -> None:
            self.apply(root)
            other.apply(root)

        paths = None if self.paths is None or other.paths is None else self.paths + other.paths
        return Change(f"{self.words}, and {other.words}", f"{self.command}\n{other.command}", apply, paths)


class Number(NamedTuple):
    """A score in the configuration that could be changed: the XML attribute `attribute` of the element at `path`.

    `command` sets the score, and has {} in place of the new value.
    """

    path: str
    attribute: str
    name: str
    value: int
    command: str

    def changed(self, value: int) -> Change:
        verb = "raise" if value > self.value else "lower"
        words = f"{verb} {self.name} from {readable(self.value)} to {readable(value)}"
        return Change(words, self.command.replace("{}", readable(value)), self._setter(readable(value)), (self.path,))

    def _setter(self, value: str) -> Callable[[Element], None]:
        def apply(root: Element) -> None:
            at(root, self.path).set(self.attribute, value)

        return apply


def path_of(element: Element) -> str:
    """Return an XPath that finds the element in a copy of the CIB.

    A constraint is addressed by its id, so that the path stays valid when other constraints are removed. So is an
    outermost resource, if its id is unique.
    """
    id = element.get("id")
    if id is not None and '"' not in id and any(outer.tag == "constraints" for outer in element.iterancestors()):
        return f'/cib/configuration/constraints/descendant::{element.tag}[@id="{id}"]'
    steps = str(element.getroottree().getpath(element)).split("/")
    if steps[1:4] == ["cib", "configuration", "resources"]:
        *_, outermost, section, _, _ = element, *element.iterancestors()
        id = outermost.get("id", "")
        if '"' not in id and sum(each.get("id") == id for each in section) == 1:
            steps[4] = f'*[@id="{id}"]'
    return "/".join(steps)


def at(root: Element, path: str) -> Element:
    """Return the element at `path`, a result of `path_of`, in the CIB `root`."""
    found = root.getroottree().xpath(path)
    assert isinstance(found, list)
    element = found[0]
    assert isinstance(element, etree._Element)
    return element


def _remover(paths: list[str]) -> Callable[[Element], None]:
    def apply(root: Element) -> None:
        for element in [at(root, path) for path in paths]:
            parent = element.getparent()
            assert parent is not None
            parent.remove(element)

    return apply


def _with_lifted_bans(cleanup: Change, state_path: str, names: set[str]) -> Change:
    """Return a cleanup that also removes the stop bans of these primitives from a node_state."""

    def apply(root: Element) -> None:
        cleanup.apply(root)
        state = at(root, state_path)
        text = state.get(FIRST_STARTS, "")
        kept = {name: ban for name, ban in read_stop_bans(text).items() if name not in names}
        state.set(FIRST_STARTS, with_stop_bans(text, kept))

    return Change(cleanup.words, cleanup.command, apply)


def _removal(words: str, command: str, *paths: str) -> Change:
    return Change(words, command, _remover(list(paths)), paths)


def _setting(words: str, command: str, pair: Element, value: str) -> Change:
    path = path_of(pair)
    return Change(words, command, lambda root: at(root, path).set("value", value), (path,))


def _bans_everywhere(failure: Element) -> bool:
    return failure.get("rc-code") == str(NOT_CONFIGURED) and failure.get("crm-debug-origin") not in OUR_ORIGINS


def _has_failed(operation: Element) -> bool:
    """Return True if a completed history entry has a different exit code than its transition key expected."""
    key = parse_transition_key(operation.get("transition-key"))
    if key is None or operation.get("op-status") == "-1":
        return False
    return operation.get("rc-code") not in (str(key.target_rc), None)


class Candidates:
    """Generates the changes that might get one resource onto one node."""

    def __init__(self, root: Element, judged: Judgement, resource: Resource, node: Node) -> None:
        self.root = root
        self.judged = judged
        self.resource = resource
        self.node = node
        self.ids = {base_name(member.id) for member in lineage(resource)} | {base_name(resource.id)}
        self.definition = base_name(resource.id)

    # Undoing ---------------------------------------------------------------------------------------------------

    def mild(self) -> Iterator[Change]:
        """Yield the changes that alter no configured score: clearing earlier moves and bans, then those from
        `enabling`.
        """
        yield from self._earlier_moves()
        yield from self.enabling()

    def enabling(self) -> Iterator[Change]:
        """Yield the changes that clear failures, make the node available, enable the resource, or grant its tickets."""
        yield from self._failures()
        yield from self._node()
        yield from self._switches()
        yield from self._tickets()

    def _earlier_moves(self) -> Iterator[Change]:
        bans, prefers = [], []
        for element in self._constraints("rsc_location"):
            id, of = str(element.get("id")), str(element.get("rsc"))
            if of in self.ids and id == f"cli-ban-{of}-on-{element.get('node')}":
                if is_same_node(element.get("node"), self.node.name):
                    bans.append((of, element))
            elif of in self.ids and id == f"cli-prefer-{of}":
                prefers.append((of, element))
        for of, element in bans:
            command = f"ha resource clear {quote(of)} {quote(self.node.name)}"
            yield _removal(f"drop the ban {element.get('id')}", command, path_of(element))
        for of, element in prefers:
            command = f"ha resource clear {quote(of)}"
            yield _removal(f"drop the earlier move {element.get('id')}", command, path_of(element))

    def _failures(self) -> Iterator[Change]:
        """Yield the cleanup on this node, or on all if a failure on another node bans the resource from every node."""
        names = {base_name(instance.id) for instance in primitives([self.resource])}
        failures = (each for each in self.judged.cluster.failed if base_name(each.resource_id) in names)
        command = f"ha resource cleanup {quote(self.definition)}"
        words = f"fix the cause, then clear the failures of {self.definition}"
        if any(each.node is not self.node and _bans_everywhere(each.element) for each in failures):
            states = self.root.findall("status/node_state")
        else:
            states = [each for each in (self._state(),) if each is not None]
            command, words = f"{command} --node {quote(self.node.name)}", f"{words} on {self.node.name}"
        paths = [path for state in states for path in self._failure_paths(state, names)]
        removal = _removal(words, command, *paths)
        if not names.isdisjoint(self.node.stop_bans) and (state := self._state()) is not None:
            yield _with_lifted_bans(removal, path_of(state), names)
        elif paths:
            yield removal

    @staticmethod
    def _failure_paths(state: Element, names: set[str]) -> list[str]:
        paths = []
        for pair in state.iterfind("transient_attributes/instance_attributes/nvpair"):
            kind, _, rest = str(pair.get("name")).partition("#")[0].rpartition("-count-")
            if kind != "fail":
                kind, _, rest = str(pair.get("name")).partition("#")[0].partition("last-failure-")
                rest = rest if kind == "" else ""
            if base_name(rest) in names:
                paths.append(path_of(pair))
        for entry in state.iterfind("lrm/lrm_resources/lrm_resource"):
            if base_name(str(entry.get("id"))) in names and any(map(_has_failed, entry.iterchildren("lrm_rsc_op"))):
                paths.append(path_of(entry))
        return paths

    def _node(self) -> Iterator[Change]:
        name = self.node.name
        for element in self._node_attributes():
            if element.get("name") == "standby" and is_true(element.get("value")):
                if has_failed_admission(self.node):
                    yield _removal(standby_remedy(self.node), "", path_of(element))
                else:
                    yield _removal(f"take {name} out of standby", f"ha node online {quote(name)}", path_of(element))
            if element.get("name") == "maintenance" and is_true(element.get("value")):
                command = f"ha node maintenance {quote(name)} --off"
                yield _removal(f"end the maintenance of {name}", command, path_of(element))
        if not self.node.online and not self.node.unclean and not self.node.is_remote_kind:

            def bring_up(root: Element) -> None:
                edited = EditedCib(etree.tostring(root))
                edited.set_node(name, up=True)
                root[:] = list(edited.root)

            yield Change(
                f"power on {name} if necessary, and start the cluster there", f"ha cluster start  # on {name}", bring_up
            )

    def _switches(self) -> Iterator[Change]:
        for id, meta in self._meta_attributes(self.ids | self._needed()):
            name, value = meta.get("name"), str(meta.get("value"))
            set_it = f"ha resource set {quote(id)} --meta {name}"
            if name == "target-role" and value.lower() == "stopped":
                start = f"ha resource start {quote(id)}"
                yield _setting(f"let {id} run (target-role)", start, meta, "Started")
            if name == "maintenance" and is_true(value):
                yield _setting(f"end the maintenance of {id}", f"{set_it}=false", meta, "false")
            if name == "is-managed" and not is_true(value):
                yield _setting(f"let the cluster manage {id}", f"{set_it}=true", meta, "true")
        for pair in self.root.iterfind("configuration/crm_config/cluster_property_set/nvpair"):
            name = str(pair.get("name"))
            option = next((each for each in BLOCKING_OPTIONS if name in each.names), None)
            if option is not None and option.value_of(pair.get("value")):
                command = f"ha option set {name}=false"
                yield _setting(f"switch {name} off", command, pair, "false")

        for pair in self.root.iterfind("configuration/rsc_defaults/meta_attributes/nvpair"):
            name, value = str(pair.get("name")), str(pair.get("value")).lower()
            wanted = {"target-role": "Started", "is-managed": "true"}.get(name)
            if (name == "target-role" and value == "stopped") or (name == "is-managed" and not is_true(value)):
                assert wanted is not None
                command = f"crm_attribute --type rsc_defaults --name {name} --update {wanted}"
                yield _setting(f"set {name} to {wanted} in rsc_defaults", command, pair, wanted)

    def _tickets(self) -> Iterator[Change]:
        needed = {each.ticket.id: each.ticket for member in lineage(self.resource) for each in member.tickets}
        for id, ticket in sorted(needed.items()):
            if ticket.granted and not ticket.standby:
                continue

            def grant(root: Element, id: str = id) -> None:
                edited = EditedCib(etree.tostring(root))
                edited.set_ticket(id, "granted", True)
                edited.set_ticket(id, "standby", False)
                for state in edited.status.iterfind("tickets/ticket_state"):
                    if state.get("id") == id:
                        etree.strip_attributes(state, "expires")
                root[:] = list(edited.root)

            no_expiry = " --delete-attr expires" if "expires" in ticket.state else ""
            activate = " --activate" if ticket.standby else ""
            command = f"crm_ticket --ticket {quote(id)} --grant --force{activate}{no_expiry}"
            yield Change(f"grant ticket {id} to this site", command, grant)

    # Scores ----------------------------------------------------------------------------------------------------

    def numbers(self) -> Iterator[Number]:
        """Yield the finite configured scores that affect the choice between the wanted node and the assigned one."""
        for element in self._scored():
            value = scores.parse(element.get("score"))
            if value is None or abs(value) >= scores.INFINITY:
                continue
            outer = element.getparent()
            kind = str(element.tag).removeprefix("rsc_").replace("_", " ")
            of = f" of {outer.get('id')}" if element.tag == "rule" and outer is not None else ""
            text = f"<{element.tag} id={quoteattr(str(element.get('id')))} score='{{}}'/>"
            command = f'cibadmin --modify --xml-text "{text.replace(chr(34), chr(39))}"'
            yield Number(path_of(element), "score", f"the score of {kind} {element.get('id')}{of}", value, command)
        for id, meta in self._meta_attributes(self.ids):
            value = scores.parse(meta.get("value"))
            if meta.get("name") == "resource-stickiness" and value:
                command = f"ha resource set {quote(id)} --meta resource-stickiness={{}}"
                yield Number(path_of(meta), "value", f"resource-stickiness of {id}", value, command)
        for pair in self.root.iterfind("configuration/rsc_defaults/meta_attributes/nvpair"):
            value = scores.parse(pair.get("value"))
            if pair.get("name") == "resource-stickiness" and value:
                command = "crm_attribute --type rsc_defaults --name resource-stickiness --update {}"
                yield Number(path_of(pair), "value", "resource-stickiness in rsc_defaults", value, command)

    # Drastic changes -------------------------------------------------------------------------------------------

    def move(self) -> Change:
        """Return the change that `ha resource move` makes: it lifts a ban of the node, and prefers it by INFINITY."""
        id, name = self.definition, self.node.name
        old = [
            path_of(element)
            for element in self._constraints("rsc_location")
            if element.get("rsc", id) == id and element.get("id") in (f"cli-prefer-{id}", f"cli-ban-{id}-on-{name}")
        ]

        def apply(root: Element) -> None:
            _remover(old)(root)
            configuration = root.find("configuration")
            assert configuration is not None
            section = configuration.find("constraints")
            if section is None:
                section = etree.SubElement(configuration, "constraints")
            attributes = {"id": f"cli-prefer-{id}", "rsc": id, "node": name, "score": "INFINITY"}
            etree.SubElement(section, "rsc_location", attributes)

        command = f"ha resource move {quote(id)} {quote(name)}"
        return Change(f"move {id} to {name}", command, apply, tuple(old))

    def harsh(self) -> Iterator[Change]:
        """Yield the drastic changes: deleting a constraint, and restoring quorum."""
        for element in self._scored():
            id = str(element.get("id"))
            if element.tag in ("rsc_location", "rsc_colocation") and not id.startswith(("cli-ban-", "cli-prefer-")):
                kind = str(element.tag).removeprefix("rsc_")
                command = f"ha constraint delete {quote(id)}"
                yield _removal(f"remove {kind} {id}", command, path_of(element))
        if not (self.judged.cluster.quorate or self.judged.cluster.keeps_resources):
            yield Change(
                "give this partition quorum: start more nodes", "",
                lambda root: set_quorum(root, True),
            )  # fmt: skip

    # CIB lookups -----------------------------------------------------------------------------------------------

    def _constraints(self, *tags: str) -> Iterator[Element]:
        section = self.root.find("configuration/constraints")
        if section is not None:
            yield from section.iterchildren(*tags)

    def _scored(self) -> Iterator[Element]:
        """Yield the constraints, rules and sets that contribute to the score of the wanted node or the assigned one."""
        named: set[str] = set()
        for node in self.judged.cluster.nodes:
            one = subject(self.judged, self.resource, node)
            if node is self.node or (one.assigned is not None and one.assigned.node is node):
                named.update(term.cause for term in self.judged.reasons.terms(one, node))
        for constraint in self._constraints("rsc_location", "rsc_colocation"):
            for element in constraint.iter("rsc_location", "rsc_colocation", "rule", "resource_set"):
                own = element.get("id") in named and (element.get("score") or element is constraint)
                if own or (element is constraint and any(e.get("id") in named for e in constraint.iter("rule"))):
                    yield element

    def _needed(self) -> set[str]:
        """Return the ids of the resources that this resource is ordered after or colocated with."""
        found = set()
        for element in self._constraints("rsc_order", "rsc_colocation"):
            if element.get("then") in self.ids:
                found.add(str(element.get("first")))
            if element.get("rsc") in self.ids:
                found.add(str(element.get("with-rsc")))
        return found

    def _state(self) -> Element | None:
        for state in self.root.iterfind("status/node_state"):
            if is_same_node(state.get("uname"), self.node.name) or state.get("id") == self.node.id:
                return state
        return None

    def _node_attributes(self) -> Iterator[Element]:
        for node in self.root.iterfind("configuration/nodes/node"):
            if is_same_node(node.get("uname"), self.node.name):
                yield from node.iterfind("instance_attributes/nvpair")
        state = self._state()
        if state is not None:
            yield from state.iterfind("transient_attributes/instance_attributes/nvpair")

    def _meta_attributes(self, ids: set[str]) -> Iterator[tuple[str, Element]]:
        for element in self.root.iterfind("configuration/resources//*"):
            if isinstance(element.tag, str) and element.get("id") in ids:
                for pair in element.iterfind("meta_attributes/nvpair"):
                    yield str(element.get("id")), pair
