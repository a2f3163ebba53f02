# SPDX-License-Identifier: GPL-2.0-or-later
"""The errors and warnings that `crm_verify` reports for a CIB."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.cib.model.document import Document
    from ha.pe.model.cluster import Cluster
    from ha.pe.model.resource import Resource

LIKE_ENOUGH = 0.85
"""How like a known option an unknown one must be to count as a typo."""


class Findings:
    """Sentences. An error makes the configuration invalid, a warning does not; a notice tells what the scheduler would
    do."""

    def __init__(self, errors: Iterable[str] = (), warnings: Iterable[str] = ()) -> None:
        self.errors = list(errors)
        self.warnings = list(warnings)
        self.notices: list[str] = []


def examine(data: bytes, now_s: int, *, decide: bool = False) -> Findings:
    """Everything found in the text of a CIB, or of its configuration alone, as crmsh gives it before each commit.
    Notices come with `decide` alone: they take as long as a decision. `now_s` is seconds since the epoch."""
    from ha.cib.language.refusal import Refusal
    from ha.pe.core.reading import read
    from ha.pe.model.document import CibError

    try:
        document = _document(data)
    except Refusal as refusal:
        return Findings(errors=[str(refusal)])
    if breaches := list(_breaches(document)):
        return Findings(errors=breaches)
    try:
        cluster = read(document.root, now_s)
        found = Findings(errors=_errors(cluster), warnings=_warnings(cluster))
        if decide:
            found.notices.extend(_notices(document, now_s))
    except CibError as error:
        return Findings(errors=[str(error)])
    return found


def _document(data: bytes) -> Document:
    """With a status, even if it has none. Raises Refusal."""
    from lxml import etree

    from ha.cib.model.document import Document

    document = Document.from_bytes(data)
    if document.root.tag != "cib" or document.root.find("status") is not None:
        return document
    etree.SubElement(document.root, "status")
    return Document(document.root)


def _breaches(document: Document) -> Iterator[str]:
    """Of the grammar; identifiers given twice, references to nothing, ACLs that are not evaluated."""
    from ha.cib.model import acl
    from ha.cib.model.references import dangling, duplicates
    from ha.cib.schema import load as load_schema

    breach = load_schema().check(document)
    if breach is not None:
        yield str(breach)
    for refusal in (
        *duplicates(document.root),
        *dangling(document.root).values(),
        *acl.breaches(document.root).values(),
    ):
        yield str(refusal)


# Errors ------------------------------------------------------------------------------------------------------------


def _errors(cluster: Cluster) -> Iterator[str]:
    yield from value_errors(cluster)
    if cluster.fencing_enabled and cluster.resources and not fences(cluster):
        yield (
            "fencing is enabled and there is no fence device: configure one, or set stonith-enabled to false"
            " (a lost node's resources would then be started elsewhere without proof that it is dead)"
        )


def value_errors(cluster: Cluster) -> Iterator[str]:
    """Values that the grammar allows and their options do not."""
    from ha.cib.language.invalid_values import invalid_values

    yield from map(str, invalid_values(cluster.document.root))
    for resource in _all(cluster.resources):
        yield from _target_role_errors(resource)
        yield from _limit_errors(resource)


def fences(cluster: Cluster) -> bool:
    """Whether the configuration names any means of fencing: a device, or the nodes' own watchdogs."""
    return cluster.have_fencing or fences_by_watchdog(cluster)


def fences_by_watchdog(cluster: Cluster) -> bool:
    from ha.cib.language.values import milliseconds

    return bool(milliseconds(cluster.options.get("stonith-watchdog-timeout")))


def _all(resources: list[Resource]) -> Iterator[Resource]:
    for resource in resources:
        yield resource
        yield from _all(resource.children)


def _target_role_errors(resource: Resource) -> Iterator[str]:
    """A value that a member inherits is reported for its group or clone only."""
    from ha.pe.model.roles import Role, parse_role

    value = resource.meta.get("target-role")
    above = None if resource.parent is None else resource.parent.meta.get("target-role")
    if value is None or value == above or value.lower() == "default":
        return
    role = parse_role(value)
    if role is Role.UNKNOWN:
        yield f"invalid target-role {value!r} of {resource.id} is ignored: expected Started, Stopped or Promoted"
    elif role > Role.STARTED and not resource.top.promotable:
        yield f"target-role of {resource.id}: {value!r} is ignored: it applies only to promotable clones"


def _limit_errors(resource: Resource) -> Iterator[str]:
    """Once for each, where it is written or comes to bear first."""
    from ha.lrm.model.limits import LIMITS, LimitError, read_limits

    for name in LIMITS:
        value = resource.meta.get(name)
        if value is None or (resource.parent is not None and resource.parent.meta.get(name) == value):
            continue
        try:
            read_limits({name: value})
        except LimitError as error:
            yield f"{resource.id}: {error}; it is ignored"


# Warnings ----------------------------------------------------------------------------------------------------------


def _warnings(cluster: Cluster) -> Iterator[str]:
    if not cluster.fencing_enabled and cluster.resources:
        yield "fencing is disabled: a lost node's resources are started elsewhere without proof that it is dead"
    yield from unknown_options(cluster)
    yield from cluster.curtailed
    for failure in cluster.failed:
        yield f"{failure.key} failed on {failure.node.name}, with exit code {failure.element.get('rc-code')}"


def unknown_options(cluster: Cluster) -> Iterator[str]:
    """Any name is allowed, so only a probable typo is reported."""
    from ha.cib.language.daemon_options import BASE, CONTROLLER
    from ha.cib.language.options import OPTIONS

    known = {option.older_name for option in OPTIONS.values() if option.older_name} | set(OPTIONS)
    known |= {parameter.name for parameter in (*CONTROLLER, *BASE)}
    unknown = sorted(set(cluster.options) - known)
    if not unknown:
        return
    from ha.config.spelling import nearest, with_suggestion

    for name in unknown:
        if like := nearest(name, known, LIKE_ENOUGH):
            yield with_suggestion(f"unknown cluster option {name!r} is ignored", like)


def _notices(document: Document, now_s: int) -> Iterator[str]:
    from ha.pe.core.engine import schedule
    from ha.pe.simulate.summary import TransitionSummary

    for item in TransitionSummary(schedule(document.root, now_s).cluster).items():
        yield f"Actions: {item.text}"
