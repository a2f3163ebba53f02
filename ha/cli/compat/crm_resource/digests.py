# SPDX-License-Identifier: GPL-2.0-or-later
"""--digests: show the parameter hashes by which the cluster detects that a resource's definition has changed."""

from __future__ import annotations

from contextlib import suppress

from lxml import etree

from ha.cib.language.element import Element, children
from ha.cib.language.history import LAST_FAILURE
from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer
from ha.cib.language.xml_text import as_xml
from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.cli.render.result import emit
from ha.client.exit_codes import Exit
from ha.pe.core.configuration.digests import calculate

KINDS = {"all": "all parameters", "nonprivate": "non-private parameters", "nonreloadable": "non-reloadable parameters"}


def digests(session: Session) -> int:
    """Print the digests of --resource on --node. NAME=VALUE arguments override parameters, which pcs uses."""
    resource, options = session.resource(), session.options
    if not options.node:
        raise CommandError(Exit.USAGE, "--digests needs --node")
    if not resource.is_primitive:
        raise CommandError(Exit.UNIMPLEMENTED, f"--digests needs a primitive resource; {options.resource} is not one")
    node = session.cluster.node(session.editor.node(options.node))
    assert node is not None, options.node
    overrides = dict(pair(word) for word in options.overrides)
    interval_ms = integer(overrides.get("CRM_meta_interval")) or 0
    task = "monitor" if interval_ms else "start"
    done = _last(session, node.name, resource.id)
    found = calculate(resource, task, interval_ms, node, done, True, overrides)
    hashes = {"all": found.everything, "nonprivate": found.secure, "nonreloadable": found.restart}
    # Pacemaker names the recorded one-time operation, also if an argument overrides the interval.
    shown = str(done.get("operation")) if done is not None and not integer(done.get("interval")) else "start"
    element = etree.Element("digests", resource=resource.id, node=node.name, task=shown, interval=f"{interval_ms}ms")
    covered = dict(zip(hashes, (found.parameters, found.public_parameters, found.restart_parameters), strict=True))
    for kind, text in hashes.items():
        if text is not None:
            listed = etree.SubElement(etree.SubElement(element, "digest", type=kind, hash=text), "parameters")
            for name, value in covered[kind].items():
                with suppress(ValueError):  # a name such as a#b cannot be an XML attribute
                    listed.set(name, as_xml(value))
    lines = [f"{text} ({KINDS[kind]})" for kind, text in hashes.items() if text is not None]
    return emit(options, options.request, lines, [element])


def pair(word: str) -> tuple[str, str]:
    name, equals, value = word.partition("=")
    if not name or not equals:
        raise CommandError(Exit.USAGE, f"invalid argument {word!r}: expected NAME=VALUE")
    return name, value


def _last(session: Session, node: str, resource: str) -> Element | None:
    """Return the resource's history entry on `node` that lists its private and reloadable parameters, or None."""

    def rank(operation: Element) -> tuple[bool, bool, int]:
        is_failure = str(operation.get("id")).endswith(LAST_FAILURE)
        return operation.get("op-restart-digest") is not None, not is_failure, integer(operation.get("call-id")) or 0

    status = session.cluster.document.section("status")
    for state in children(status, "node_state") if status is not None else ():
        if is_same_node(state.get("uname"), node):
            for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
                if history.get("id") == resource:
                    return max(children(history, "lrm_rsc_op"), key=rank, default=None)
    return None
