# SPDX-License-Identifier: GPL-2.0-or-later
"""Operate resources. Functions that return a Proposal change nothing: see `ha.client.proposals`.

All functions raise ClientError.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language import checks, preflight
from ha.cib.language.element import Element as Node
from ha.cib.language.parse import parse
from ha.cib.language.required_links import State, link_in_words
from ha.cib.language.values import exact_milliseconds
from ha.cib.model.sections import configuration_of
from ha.client import changes, temporary_moves
from ha.client.constraints import Constraint, configured
from ha.client.editing import failures, fence_guard, moves, references
from ha.client.editing.check_intervals import shorten_for_new_check
from ha.client.editing.definitions import require_unused, with_added
from ha.client.editing.editor import Editor, with_members
from ha.client.editing.given_values import Value, as_text, given
from ha.client.editing.operation_elements import Operations
from ha.client.editing.operations import change, sets_interval
from ha.client.editing.values import META, PARAMETERS, Values, find_pair
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.blocked import lasting_stops
from ha.client.outages.model import Assessment
from ha.client.plan import restart as restarting
from ha.client.plan.model import configured_name
from ha.client.plan.outcome import Progress
from ha.client.proposals import Goal, Proposal, Proposer, Result, commit, enumerate_names, proposes, read_cluster
from ha.client.resource_list import statuses as statuses
from ha.client.source.cib import opened_cib
from ha.client.source.durations import DurationError
from ha.client.source.names import unknown_name
from ha.client.source.workers import require_running_cluster
from ha.client.status.model import ResourceStatus
from ha.client.status.remote_nodes import is_implicit
from ha.client.status.resources import resource_statuses
from ha.client.trial import settings as trial_settings
from ha.client.trial.planning import ended_locks, parts_of, primitive_ids
from ha.config.agents import Catalog
from ha.config.days import stored_meta
from ha.config.form.export import resource_data
from ha.config.without_effect import ONLY_FOR_CLONES
from ha.lib.masking import STORED
from ha.pe import view
from ha.pe.core.engine import decide_on
from ha.pe.core.instances.databases import server_of
from ha.pe.core.placement.required_links import link_on
from ha.pe.degradations import replicas_needing_primary, why_not_promoted_on
from ha.pe.model.cluster import Resource
from ha.root import Root

_CLONE_OPTIONS = ONLY_FOR_CLONES | {"ordered"}
_NOT_INHERITED = frozenset({*checks.ATTRIBUTES.values(), *preflight.ATTRIBUTES.values()})
"""The meta attributes that have no effect on a clone, where the others of a cloned primitive are set."""


class FailedOperation(Struct, frozen=True):
    """A failure that the cluster remembers until a cleanup."""

    resource: str
    node: str
    operation: str
    reason: str


class Details(Struct, frozen=True):
    """Everything about one resource."""

    id: str
    definition: Mapping[str, object]
    """As under `resources` in the YAML form."""
    resources: list[ResourceStatus]
    """The state of the resource, or of the primitives in it."""
    constraints: list[Constraint]
    failures: list[FailedOperation]


def details(root: Root, name: str) -> Details:
    """Return the definition, the state, the constraints and the failures of a resource."""
    proposer = Proposer(root)
    resource = _configured(proposer.editor, name)
    if resource.removed:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"{name} is deleted; only its history is left")
    parts = {each.xml_id for each in view.primitives([resource])}
    states = [each for each in resource_statuses(proposer.editor.cluster) if each.id in parts]
    failed = [each for each in _failed_operations(proposer.editor, name, None) if each.resource in parts]
    return Details(name, resource_data(proposer.before, name), states, configured(root, name), failed)


@proposes
def create(
    root: Root, name: str, agent: str, parameters: Mapping[str, Value] | None = None, *, group: str | None = None,
    clone: bool = False, promotable: bool = False, monitor: str | None = None, meta: Mapping[str, Value] | None = None,
    operations: Mapping[str, Value] | None = None, stopped: bool = False,
) -> Proposal:  # fmt: skip
    """Add a resource. With a new `group`, `clone` and `promotable` apply to the group.

    Of `meta`, a clone's options, such as clone-max, are set on the clone. `operations`, such as
    `{"stop.timeout": "2min"}`, change those that the agent advises. A `stopped` resource is disabled, and until it is
    started its failures fence no node.
    """
    proposer = Proposer(root)
    cib = proposer.before
    require_unused(cib, name)
    of_clone = {key: value for key, value in (meta or {}).items() if key in _CLONE_OPTIONS and (clone or promotable)}
    own = {key: value for key, value in (meta or {}).items() if key not in of_clone}
    if stopped and str(own.setdefault("target-role", "Stopped")).lower() != "stopped":
        raise ClientError(Exit.USAGE, f"{name} cannot be both stopped and have target-role={own['target-role']}")
    primitive = given(agent=agent, params=dict(parameters or {}), meta=own, monitor=monitor)
    wrapper: dict[str, object] = {"promotable": of_clone} if promotable else {"clone": of_clone} if clone else {}
    if group is None:
        configuration = with_added(cib, {"resources": {name: primitive | wrapper}}, proposer.catalog)
    elif _group(cib.find("configuration"), group) is None:
        require_unused(cib, group)
        configuration = with_added(
            cib, {"resources": {group: {"group": {name: primitive}} | wrapper}}, proposer.catalog
        )
    elif wrapper:
        raise ClientError(Exit.USAGE, f"a member of a group cannot be cloned, and the group {group} exists already")
    else:
        configuration = with_added(cib, {"resources": {name: primitive}}, proposer.catalog)
        parent = _group(configuration, group)
        assert parent is not None, "nothing was deleted"
        parent.extend(each for each in configuration.findall("resources/primitive") if each.get("id") == name)
    if operations:
        change_operations(configuration, name, operations, None, proposer.catalog)
    if stopped:
        fence_guard.add(configuration, _primitive(configuration, name))
    return proposer.propose(configuration=configuration, check=True)


def _primitive(configuration: Element, name: str) -> Element:
    return next(each for each in configuration.iterfind("resources//primitive") if each.get("id") == name)


def change_operations(
    configuration: Element, name: str, settings: Mapping[str, Value | None], monitor: str | None, catalog: Catalog
) -> None:
    """Change a primitive's operations in place. A fence guard stays, and covers the new settings."""
    primitive = _primitive(configuration, name)
    is_guarded = fence_guard.is_guarded(primitive)
    fence_guard.release(configuration, primitive)
    change(Operations(configuration, primitive), settings, monitor, catalog)
    if is_guarded:
        fence_guard.add(configuration, primitive)


def _group(configuration: Element | None, name: str) -> Element | None:
    groups = () if configuration is None else configuration.iterfind("resources//group")
    return next((each for each in groups if each.get("id") == name), None)


@proposes
def start(root: Root, names: Sequence[str]) -> Proposal:
    """Let resources run. A stopped group or clone around one of them is started too."""
    proposer = Proposer(root)
    _clear_trials(proposer, names)
    meta = Values(proposer.editor, META)
    resources = [_configured(proposer.editor, name) for name in names]
    for resource in resources:
        outer: Resource | None = resource
        while outer is not None:
            if outer is resource or find_pair(outer.orig_xml, META, "target-role") is not None:
                for element in meta.holders(outer, "target-role") if outer is resource else [outer.orig_xml]:
                    pair = find_pair(element, META, "target-role")
                    is_stopped = pair is not None and str(pair.get("value")).lower() == "stopped"
                    if is_stopped or (pair is None and outer is resource and view.disabled(resource)):
                        meta.set(element, "target-role", "Started")
            outer = outer.parent
    configuration = proposer.configuration()
    _release_enabled(configuration, proposer.editor, names)
    return proposer.propose(*(Goal("running", each.id) for each in resources), configuration=configuration)


def _clear_trials(proposer: Proposer, names: Iterable[str]) -> None:
    """Remove what ended trials have left in the groups and clones of these resources. Refuse (75) if one still runs."""
    editor, before = proposer.editor, configuration_of(proposer.before)
    if ended := [each for name in names for each in ended_locks(proposer.root, before, _configured(editor, name))]:
        configuration = proposer.configuration()
        for lock in ended:
            trial_settings.clear(configuration, lock.id)
        editor.write("replace", etree.tostring(configuration, encoding="unicode"), scope="configuration")
        editor.reload()


def _release_enabled(configuration: Element, editor: Editor, names: Sequence[str]) -> None:
    """Remove the fence guards of what is now enabled, in the groups and clones of these resources."""
    guarded = {each.get("id"): each for each in configuration.iter("primitive") if fence_guard.is_guarded(each)}
    if not guarded:
        return
    editor.reload()
    for part in view.primitives([editor.resource(name).outermost for name in names]):
        if part.xml_id in guarded and not view.disabled(part):
            fence_guard.release(configuration, guarded[part.xml_id])


@proposes
def stop(root: Root, names: Sequence[str]) -> Proposal:
    """Stop resources and keep them stopped, by the meta attribute target-role."""
    proposer = Proposer(root)
    meta = Values(proposer.editor, META)
    resources = [_configured(proposer.editor, name) for name in names]
    for resource in resources:
        for element in meta.holders(resource, "target-role"):
            meta.set(element, "target-role", "Stopped")
    return proposer.propose(*(Goal("stopped", each.id) for each in resources))


@proposes
def set_values(
    root: Root, name: str, parameters: Mapping[str, Value | None], meta: Mapping[str, Value | None] | None = None,
    *, operations: Mapping[str, Value | None] | None = None, monitor: str | None = None,
) -> Proposal:  # fmt: skip
    """Set parameters, meta attributes and settings of operations, such as "stop.timeout". The value None removes one.

    `monitor` is the interval of the monitor. Without it, a new check shortens an interval that the agent has advised.
    """
    proposer = Proposer(root)
    editor = proposer.editor
    if "target-role" in (meta or {}):
        _clear_trials(proposer, [name])
    for tag, wanted in ((PARAMETERS, parameters), (META, meta or {})):
        values = Values(editor, tag)
        for key, value in wanted.items():
            resource = _configured(editor.reload(), name)
            holders = values.holders(resource, key)
            if tag == META and key in ONLY_FOR_CLONES and resource.outermost.is_clone:
                holders = _with_clone(holders, resource, key)
            elif tag == META and key in _NOT_INHERITED and resource.is_primitive and value is not None:
                holders = [resource.orig_xml]
            pairs = [pair for each in holders if (pair := find_pair(each, tag, key)) is not None]
            if any(pair.get("value") == STORED for pair in pairs):
                verb = "delete" if value is None else "set"
                raise ClientError(Exit.UNSAFE, f"{key} of {name} is a secret", f"run: cibsecret {verb} {name} {key}")
            if value is None and not pairs:
                known = (str(each.get("name")) for each in resource.orig_xml.iterfind(f"{tag}/nvpair"))
                raise unknown_name("meta attribute" if tag == META else "parameter", key, known)
            for element in holders:
                if value is None:
                    values.delete(element, key)
                else:
                    values.set(element, key, stored_meta(key, as_text(value)) if tag == META else as_text(value))
    configuration = proposer.configuration()
    if operations or monitor is not None:
        change_operations(configuration, _only_primitive(editor, name), operations or {}, monitor, proposer.catalog)
    has_interval = monitor is not None or sets_interval(operations or {})
    shortened = [] if has_interval else shorten_for_new_check(proposer.before, configuration, name, proposer.catalog)
    if "target-role" in (meta or {}):
        _release_enabled(configuration, editor, [name])
    proposal = proposer.propose(configuration=configuration, check=True)
    return replace(proposal, warnings=(*proposal.warnings, *shortened))


def _only_primitive(editor: Editor, name: str) -> str:
    """Return the primitive whose operations `name` stands for: itself, or the one that it clones."""
    definition = _configured(editor, name).orig_xml
    members = [str(each.get("id")) for each in definition.iter("primitive")]
    if len(members) != 1 or any(True for _ in definition.iter("group")):
        remedy = f"name one of its members: {enumerate_names(members)}" if members else ""
        raise ClientError(Exit.USAGE, f"{name} is a {definition.tag} and has no operations", remedy)
    return members[0]


def _with_clone(holders: list[Node], resource: Resource, key: str) -> list[Node]:
    """Return where a clone's option must change: on the clone, which alone reads it, and in copies inside it."""
    clone = resource.outermost.orig_xml
    return [*(each for each in holders if each is not clone and find_pair(each, META, key) is not None), clone]


@proposes
def move(root: Root, name: str, node: str | None = None, *, lifetime: str | None = None, pin: bool = False) -> Proposal:
    """Move a resource to `node`, or else away from its node, by a constraint that `commit` removes afterwards.

    The constraint stays if the resource would not stay without it, and the result's `notes` then say why. It also stays
    for `lifetime` (such as "1h"), and until `clear` with `pin`, for a disabled resource, or if `commit` does not wait.

    Of a promotable resource the promoted role moves. A move that the cluster would not carry out is refused (113).
    """
    if pin and lifetime is not None:
        raise ClientError(Exit.USAGE, "a move cannot be both pinned and limited to a time")
    proposer = Proposer(root)
    editor = proposer.editor
    resource, target = _placeable(editor, name), "" if node is None else editor.node(node)
    source = "" if target else _node_to_leave(resource, name)
    proposal = _propose_move(proposer, resource, name, source, target, _end(lifetime))
    if pin or lifetime is not None or not changes.is_live():
        return proposal
    if _is_disabled(resource):
        warning = f"{name} is disabled, so the constraint stays for its next start"
        return replace(proposal, warnings=(*proposal.warnings, warning))
    superseded = moves.moves_to(editor.reload(), _subject(resource, name), source) if source else []
    after = parse(editor.cib.read())
    temporary = temporary_moves.describe(proposer.before, after, name, source, target, superseded)
    if temporary is None:
        warning = "an earlier move has the same constraint, so that stays"
        return replace(proposal, warnings=(*proposal.warnings, warning))
    return replace(proposal, move=temporary)


def _node_to_leave(resource: Resource, name: str) -> str:
    promoted = resource.top.promotable
    here = moves.current_nodes(resource, promoted=promoted)
    if len(here) != 1:
        state = f"runs on {len(here)} nodes" if here else "is not promoted" if promoted else "is not running"
        raise ClientError(Exit.USAGE, f"{name} {state}: ", "name the node to move it to")
    return here[0]


def _is_disabled(resource: Resource) -> bool:
    return not view.running_nodes(resource) and all(map(view.disabled, view.primitives([resource])))


def _propose_move(
    proposer: Proposer, resource: Resource, name: str, source: str, target: str, end: str | None
) -> Proposal:
    """Write a preference for `target`, or else a ban from `source`. Refuse (113) if the resource would not arrive."""
    editor = proposer.editor
    promoted, subject = resource.top.promotable, _subject(resource, name)
    here = moves.current_nodes(resource, promoted=promoted)
    if target:
        moves.prefer(editor, subject, target, promoted=promoted, end=end)
    else:
        moves.ban(editor, subject, source, promoted=promoted, end=end)
    if not changes.is_live():
        return proposer.propose()
    parts = {each.xml_id for each in view.primitives([resource])}
    if not here and parts & changes.hidden_resources(proposer.root, editor.cluster):
        return proposer.propose()  # this user cannot see where it would run
    if target and _is_disabled(resource):
        if refusal := _why_unavailable(editor, name, target):
            raise ClientError(Exit.UNSATISFIED, *refusal)
        return proposer.propose()
    proposal = proposer.propose(Goal("promoted" if promoted else "running", resource.id, target))
    if not target and promoted and server_of(resource) is not None:
        proposal = _propose_switchover(proposer, proposal, resource, subject, source, end)
    if target in here or _arrives(proposal, resource, target):
        return proposal
    raise ClientError(Exit.UNSATISFIED, *_why_no_move(editor, resource, name, target))


def _propose_switchover(
    proposer: Proposer, with_ban: Proposal, resource: Resource, subject: str, source: str, end: str | None
) -> Proposal:
    """Replace the ban of a database's primary by a preference for its successor, if that moves the role too.

    A ban would leave the database without a primary if the successor fails. Nor does it choose a replica that can take
    over only in a switchover.
    """
    editor = proposer.editor
    waiting = (host.name for each, host in replicas_needing_primary(editor.cluster) if each.top.id == resource.top.id)
    successor = next(iter(_arrivals(with_ban, resource)), "") or next(waiting, "")
    if not successor:
        return with_ban
    moves.lift_bans(editor.reload(), subject, source)
    moves.prefer(editor, subject, successor, promoted=True, end=end)
    goal = Goal("promoted", resource.id, successor)
    if _arrives(proposal := proposer.propose(goal), resource, successor):
        return proposal
    moves.ban(editor.reload(), subject, source, promoted=True, end=end)  # another constraint holds the role there
    return proposer.propose(goal)


def _arrives(proposal: Proposal, resource: Resource, target: str) -> bool:
    """Return True if the plan brings the resource, or its promoted role, to `target` (default: any node)."""
    return any(target in ("", node) for node in _arrivals(proposal, resource))


def _arrivals(proposal: Proposal, resource: Resource) -> list[str]:
    parts = {each.xml_id for each in view.primitives([resource])}
    arrivals = ("promote",) if resource.top.promotable else ("start", "migrate_from")
    steps = [step for step in proposal.plan.steps if step.resource.partition(":")[0] in parts]
    return [step.node for step in steps if step.operation in arrivals]


def _why_no_move(editor: Editor, resource: Resource, name: str, target: str) -> tuple[str, str]:
    """Return the cause and the remedy."""
    node = editor.cluster.node(target) if target else None
    if node is None:
        return f"no other node can take {name}; nothing was changed. ", f"For the reason, run: ha explain {name}"
    if refusal := _why_unavailable(editor, name, target):
        return refusal
    links = (link_on(part, node) for part in view.primitives([resource.outermost]))
    unfit = (link_in_words(wanted, link) for wanted, link in links if link and link.state is not State.UP)
    why = next((f": {words} there" for words in unfit), "") or _why_not_primary(editor, resource, target)
    return f"cannot move {name} to {target}{why}", f"for the reason, run: ha explain {name} --node {target}"


def _why_not_primary(editor: Editor, resource: Resource, target: str) -> str:
    """Return a colon and the reason if a database's server on `target` may not be promoted, and otherwise ""."""
    if server_of(resource) is None:
        return ""
    cluster = view.view_of(editor.cib.read(), int(time.time()))
    decide_on(cluster)
    database, node = cluster.find(resource.outermost.id), cluster.node(target)
    assert database is not None and node is not None, "only constraints have changed"
    reason = why_not_promoted_on(database, node)
    return reason and f": {reason}"


def _why_unavailable(editor: Editor, name: str, target: str) -> tuple[str, str] | None:
    """Return the cause and the remedy if the node can take no resource at all."""
    node = editor.cluster.node(target)
    if node is None or not view.is_there(node):
        return f"cannot move {name} to {target}: the node is offline", ""
    if not (node.standby or node.maintenance):
        return None
    text = f"cannot move {name} to {target}: the node is in {'standby' if node.standby else 'maintenance'}. "
    if view.has_failed_admission(node):
        return text, f"To end that, {view.standby_remedy(node)}"
    return text, f"To end that, run: ha node online {target}"


@proposes
def ban(
    root: Root, name: str, node: str | None = None, *, lifetime: str | None = None, promoted: bool = False
) -> Proposal:
    """Keep a resource, or only its `promoted` role, off `node` (default: its node), until `clear` or for `lifetime`."""
    proposer = Proposer(root)
    editor = proposer.editor
    resource = _placeable(editor, name)
    if promoted and not moves.can_be_promoted(resource):
        raise ClientError(Exit.USAGE, f"{name} is not promotable")
    target = moves.only_node(resource, name, "Name the node to ban it from") if node is None else editor.node(node)
    moves.ban(editor, _subject(resource, name), target, promoted=promoted, end=_end(lifetime))
    return proposer.propose(Goal("not promoted" if promoted else "stopped", resource.id, target))


@proposes
def clear(root: Root, name: str, node: str | None = None) -> Proposal:
    """Remove the moves and bans of a resource and its members, or only those that concern `node`."""
    proposer = Proposer(root)
    editor = proposer.editor
    resource = editor.whole_resource(name)
    members = (each.xml_id for each in with_members(resource.children))
    for subject in dict.fromkeys((name, _subject(resource, name), *members)):
        for identity in moves.moves_and_bans(editor, subject, editor.node(node) if node else None):
            moves.delete(editor, identity)
    return proposer.propose()


def _configured(editor: Editor, name: str) -> Resource:
    """Return the resource. Refuse one that the cluster has defined itself: it has no definition to show or change."""
    resource = editor.whole_resource(name)
    if is_implicit(resource) and not resource.removed:
        owner = resource.parent or resource.launcher
        assert owner is not None
        raise ClientError(
            Exit.INVALID_PARAMETER, f"the cluster defines {name} as a part of {owner.id}: ", f"name {owner.id}"
        )
    return resource


def _placeable(editor: Editor, name: str) -> Resource:
    """Like `_configured`, but a part of a bundle stands for the bundle."""
    resource = editor.whole_resource(name)
    return resource if resource.is_bundled else _configured(editor, name)


def _subject(resource: Resource, name: str) -> str:
    """Return the resource that a constraint must name: the scheduler ignores one on the inside of a clone."""
    return resource.outermost.id if resource.outermost.is_clone or resource.outermost.is_bundle else name


def _end(lifetime: str | None) -> str | None:
    with ClientError.wrapping(DurationError, Exit.USAGE, f"invalid duration {lifetime!r}: "):
        if lifetime is not None and exact_milliseconds(lifetime, allow_days=True) == 0:
            raise DurationError("the constraint would end at once")
        return None if lifetime is None else moves.end_of_lifetime(lifetime)


@proposes
def delete(root: Root, names: Iterable[str]) -> Proposal:
    """Delete resources with everything that refers to them. Committing stops them first."""
    proposer = Proposer(root)
    names = list(names)
    _clear_trials(proposer, names)
    configuration = proposer.configuration()
    references.delete_with_references(configuration, "resources", names)
    return proposer.propose(configuration=configuration)


def prepare_restart(proposer: Proposer, name: str, node: str | None) -> restarting.Restart:
    """Return the restart of a resource, or fail if it cannot be requested. Nothing is changed."""
    editor = proposer.editor
    resource = _configured(editor, name)
    parts = {each.xml_id for each in view.instances(resource)}
    if parts & changes.hidden_resources(proposer.root, editor.cluster) and not view.running_nodes(resource):
        text = f"ACLs hide from this user whether {name} runs, so it cannot be restarted in one step"
        raise ClientError(Exit.NO_PRIVILEGE, text, f"run: ha resource stop {name}, and then: ha resource start {name}")
    return restarting.prepare(editor, name, node)


def propose_restart(proposer: Proposer, wanted: restarting.Restart) -> Proposal:
    """Return the plan of a restart. It is for display: `restart` does the work."""
    return proposer.propose(status=wanted.status_xml())


def assess_restart(proposer: Proposer, wanted: restarting.Restart) -> Assessment:
    """Return the harm of a restart that stops a resource which is blocked on a standby, and so cannot start again."""
    cluster = proposer.editor.cluster
    if not cluster.strays:
        return Assessment()
    stops = (each for each in propose_restart(proposer, wanted).plan.steps if each.operation == "stop")
    return Assessment(tuple(lasting_stops(cluster, {configured_name(each.resource) for each in stops})))


def restart(
    root: Root,
    name: str,
    node: str | None = None,
    *,
    wait: bool = True,
    timeout_s: float = changes.DEFAULT_TIMEOUT_S,
    force: bool = False,
) -> list[str]:
    """Stop a resource and what depends on it, then start them again; with `node`, only a clone's instance there.

    The cluster does that by itself, also if the caller dies, and the configuration stays as it is. Without `wait`, the
    call returns once the request is stored. Otherwise it fails unless the resource has stopped and runs again within
    `timeout_s`. Without `force`, it fails with 107 if `assess_restart` finds harm. The result has a sentence for each
    start that has failed on the way, and for each resource that has moved.
    """
    require_running_cluster("a restart")
    proposer = Proposer(root)
    wanted = prepare_restart(proposer, name, node)
    assess_restart(proposer, wanted).enforce(force)
    restarting.request(root, wanted, changes.author())
    if not wait:
        return []
    restarting.await_end(root, wanted, timeout_s)
    return check_restart(root, wanted)


def check_restart(root: Root, wanted: restarting.Restart) -> list[str]:
    """Fail unless the requested restart has succeeded, and return what `restart` does. The cluster must be idle."""
    with opened_cib(root, changes.PROGRAM) as cib:
        return restarting.check_outcome(Editor(cib), wanted)


def failed_operations(root: Root, name: str | None = None, node: str | None = None) -> list[FailedOperation]:
    """Return the failures that `cleanup` would forget."""
    return _failed_operations(Proposer(root).editor, name, node)


def _failed_operations(editor: Editor, name: str | None, node: str | None) -> list[FailedOperation]:
    covered = failures.affected(editor, name) if name else None
    node = editor.node(node) if node else None
    found = []
    for failure in editor.cluster.failed:
        resource = editor.cluster.find(failure.resource_id)
        identity = failure.resource_id if resource is None else resource.xml_id
        if (covered is None or identity in covered) and node in (None, failure.node.name):
            operation = str(failure.element.get("operation"))
            found.append(FailedOperation(identity, failure.node.name, operation, view.reason_of(failure)))
    return found


def cleanup(
    root: Root, name: str | None = None, node: str | None = None, *, wait: bool = True,
    timeout_s: float = changes.DEFAULT_TIMEOUT_S, on_progress: Callable[[Progress], None] | None = None,
) -> Result:  # fmt: skip
    """Forget the failures of a resource's whole group or clone (None: of all), so that the cluster tries again.

    The result has a failure for each of these resources that fails again and does not run. With `wait`, the
    settings that a failed or killed trial has left are removed.
    """
    require_running_cluster("a cleanup")
    proposer = Proposer(root)
    failed = dict.fromkeys(each.resource for each in _failed_operations(proposer.editor, name, node))
    proposal = proposer.propose(*(Goal("running", each) for each in failed))
    result = commit(
        root, proposal, wait=wait, timeout_s=timeout_s, on_progress=on_progress,
        action=lambda: failures.forget(root, proposer.editor, name, node),
    )  # fmt: skip
    guarded = fence_guard.guarded_ids(proposer.before)
    if name:
        guarded &= set(primitive_ids(proposer.editor.resource(name).outermost))
    return _after_cleanup(root, result, guarded) if wait and guarded else result


def _after_cleanup(root: Root, result: Result, guarded: set[str]) -> Result:
    """Report the guarded primitives that are still blocked. If there is none, remove what ended trials have left."""
    if blocked := fence_guard.blocked(parts_of(read_cluster(root), guarded)):
        remedies = (each.remedy for each in blocked.values())
        failures = tuple(dict.fromkeys((*result.failures, *map(str, blocked.values()))))
        return replace(result, failures=failures, remedies=(*result.remedies, *remedies))
    try:
        commit(root, _without_trials(root, sorted(guarded)), wait=False)
    except ClientError as error:
        return replace(result, notes=(*result.notes, f"the settings of a trial stay: {error}"))
    return result


@proposes
def _without_trials(root: Root, names: Sequence[str]) -> Proposal:
    proposer = Proposer(root)
    _clear_trials(proposer, names)
    return proposer.propose()
