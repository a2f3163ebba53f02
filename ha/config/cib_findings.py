# SPDX-License-Identifier: GPL-2.0-or-later
"""The errors and warnings that `crm_verify` reports for a CIB."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from lxml import etree

from ha.cib.language.refusal import Refusal
from ha.cib.model import acl
from ha.cib.model.document import Document
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.references import dangling, duplicates
from ha.cib.schema import load as load_schema
from ha.config.cluster_findings import constraint_errors, fences, unknown_options, value_errors
from ha.config.validation.constraints import unused_templates
from ha.pe.core.engine import schedule
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.simulate.summary import TransitionSummary


class Findings:
    """The messages of `crm_verify`. Only errors make a configuration invalid. Notices list the scheduler's actions."""

    def __init__(self, errors: Iterable[str] = (), warnings: Iterable[str] = ()) -> None:
        self.errors = list(errors)
        self.warnings = list(warnings)
        self.notices: list[str] = []


def examine(data: bytes, now_s: int, *, decide: bool = False) -> Findings:
    """Check a CIB, with or without its status section, at the Unix time `now_s`.

    With `decide`, also run the scheduler and add its actions as notices.
    """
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
    """Parse the CIB, and add the status section if it is missing, as in crmsh's input. Raises Refusal."""
    document = Document.from_bytes(data)
    if document.root.tag != "cib" or document.root.find("status") is not None:
        return document
    etree.SubElement(document.root, "status")
    return Document(document.root)


def _breaches(document: Document) -> Iterator[str]:
    """Yield the schema violations, duplicate ids, dangling references and ACLs that cannot be evaluated."""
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
    yield from (text for _, text in value_errors(cluster))
    yield from map(str, constraint_errors(cluster))
    if cluster.fencing_enabled and cluster.resources and not fences(cluster):
        yield (
            "fencing is enabled and there is no fence device: configure one, or set stonith-enabled to false"
            " (a lost node's resources would then be started elsewhere without proof that it is dead)"
        )


# Warnings ----------------------------------------------------------------------------------------------------------


def _warnings(cluster: Cluster) -> Iterator[str]:
    if not cluster.fencing_enabled and cluster.resources:
        yield "fencing is disabled: a lost node's resources are started elsewhere without proof that it is dead"
    yield from unknown_options(cluster)
    yield from map(str, guard.breaches(cluster.document.root).values())
    for configuration in cluster.document.root.findall("configuration"):
        yield from map(str, unused_templates(configuration))
    yield from cluster.curtailed
    for failure in cluster.failed:
        yield f"{failure.key} failed on {failure.node.name}, with exit code {failure.element.get('rc-code')}"


def _notices(document: Document, now_s: int) -> Iterator[str]:
    for item in TransitionSummary(schedule(document.root, now_s).cluster).items():
        yield f"Actions: {item.text}"
