# SPDX-License-Identifier: GPL-2.0-or-later
"""The input of a rehearsal: a CIB whose nodes have a state, and what the CIB does not say about the cluster."""

from __future__ import annotations

import time

from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.cib.model.document import Document
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.reported import fencing_of, fencing_status
from ha.client.forecast.baseline import rehearsable
from ha.client.forecast.settings import Settings, read_settings
from ha.client.rehearsal.fence_devices import fence_agents
from ha.client.source.access import sees_whole_cib
from ha.client.source.arbiter import read_arbiter
from ha.client.source.cib import read_cib
from ha.client.status.failing_starts import failing_starts, read_evidence
from ha.config.form.tree import Form
from ha.config.form.vocabulary import Expectation
from ha.config.remote_nodes import defined_nodes
from ha.ipc.client import listens
from ha.pe.model.document import CibError, lxml_tree
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import view_of
from ha.root import Root


class Source(Struct, frozen=True):
    """A cluster to rehearse. It may not be idle yet."""

    cib: bytes
    settings: Settings
    nodes: tuple[str, ...]
    """All cluster nodes and remote nodes, offline ones too."""
    resource_ids: tuple[str, ...]
    expectations: tuple[Expectation, ...]
    assumptions: tuple[str, ...]
    warnings: tuple[str, ...]
    is_live: bool = False
    """It is the running cluster, to which a form may have been applied."""
    is_partial: bool = False
    """ACLs may hide a part of the CIB from this user."""


def read_source(root: Root, content: Form | bytes | None) -> Source:
    """Return the cluster's CIB, that CIB with a form applied, or an XML file's. Raises ClientError."""
    is_running = changes.is_live() and (content is None or listens(root.socket_address("cib")))
    is_live = is_running and not isinstance(content, bytes)
    expectations: tuple[Expectation, ...] = ()
    warnings: tuple[str, ...] = ()
    replaced, is_partial = None, False
    if isinstance(content, Form):
        has_base = is_running or not changes.is_live()
        cib = _parsed(read_cib(root, changes.PROGRAM)) if has_base else Document.empty().root
        is_partial = has_base and not sees_whole_cib(root, cib)
        merged, warnings = configuration.merge_form(root, content, cib, offline=not is_live)
        replaced = fencing_of(cib)
        cib[:] = [merged.configuration, *cib.iterfind("status")]
        expectations = tuple(merged.expectations)
    else:
        cib = _parsed(read_cib(root, changes.PROGRAM) if content is None else content)
        is_partial = content is None and not sees_whole_cib(root, cib)
    edited = rehearsable(cib)
    nodes = _cluster_nodes(edited.root)
    if not nodes:
        remedy = "list them in the file, in YAML as `nodes: {alpha: {}, beta: {}}`"
        raise ClientError(Exit.CONFIGURATION, "the configuration has no nodes to rehearse on: ", remedy)
    assumptions = _bring_up(edited, nodes, is_live=is_live, is_form=isinstance(content, Form))
    settings, assumed = read_settings(root if is_live else None, nodes)
    devices = fencing_of(cib)
    reported, unknown = fencing_status(root, devices, replaced) if is_live else (None, [])
    settings = replace(settings, fencing=reported, fence_agents=fence_agents(root, devices))
    if is_live and settings.has_tie_breaker:
        settings = replace(settings, tie_votes=read_arbiter(root, nodes))
    kinds = ("primitive", "group", "clone", "master", "bundle")
    ids = tuple(each.get("id", "") for part in cib.iterfind("configuration/resources") for each in part.iter(*kinds))
    defined = (node for part in cib.iterfind("configuration") for node in defined_nodes(part))
    nodes += tuple(node.name for node in defined if node.kind == "remote")
    assumptions += (*assumed, *unknown)
    return Source(edited.text(), settings, nodes, ids, expectations, tuple(assumptions), warnings, is_live, is_partial)


def with_failing_starts(root: Root, source: Source) -> Source:
    """Add the starts that would fail in the running cluster. A CIB file has none. Raises ClientError and CibError."""
    if not source.is_live:
        return source
    try:
        evidence = read_evidence(root)
    except ClientError as error:
        text = f"every start succeeds, because the result of the resource drill cannot be read: {error}"
        return replace(source, assumptions=(*source.assumptions, text))
    if not evidence.has_findings:
        return source
    now_s = int(time.time())
    failing = failing_starts(view_of(read_cib(root, changes.PROGRAM), now_s), evidence, view_of(source.cib, now_s))
    return replace(source, settings=replace(source.settings, failing_starts=failing))


def _parsed(xml: bytes) -> Element:
    """Return the <cib> element. A <configuration> is put into a new one."""
    with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        element = lxml_tree(xml)
    if element.tag == "configuration":
        cib = Document.empty().root
        cib[:] = [element]
        return cib
    if element.tag != "cib" or element.find("configuration") is None:
        raise ClientError(Exit.DATA_ERROR, f"invalid XML <{element.tag!s}>: expected a <cib> with a <configuration>")
    return element


def _cluster_nodes(cib: Element) -> tuple[str, ...]:
    listed = cib.iterfind("configuration/nodes/node")
    names = (node.get("uname") or node.get("id", "") for node in listed if node.get("type") not in ("remote", "ping"))
    return tuple(dict.fromkeys(names))


def _bring_up(cib: EditedCib, nodes: tuple[str, ...], *, is_live: bool, is_form: bool) -> list[str]:
    """Put online the nodes that a file has added, or all nodes of a CIB without status. Return the assumptions."""
    known = {node_key(state.get("uname", "")) for state in cib.status.iterchildren("node_state")}
    new = [name for name in nodes if node_key(name) not in known]
    if not new or (not is_form and (known or is_live)):
        return []
    for name in new:
        cib.set_node(name, up=True)
    if known:
        return [f"these nodes, which the cluster has not seen, are online: {', '.join(new)}"]
    cib.root.set("have-quorum", "1")
    cib.root.attrib.pop("dc-uuid", "")
    return ["all nodes are online, and the cluster has started from nothing"]
