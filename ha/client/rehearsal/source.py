# SPDX-License-Identifier: GPL-2.0-or-later
"""The input of a rehearsal: a CIB whose nodes have a state, and what the CIB does not say about the cluster."""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha import node_config
from ha.apphbd.daemon import read_settings as read_apphbd_settings
from ha.cib.language.node_names import node_key
from ha.cib.model.document import Document
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.rehearsal.fence_devices import fence_agents, fencing_of, fencing_status
from ha.client.source.cib import read_cib
from ha.config.form.reading import Form
from ha.config.form.vocabulary import Expectation
from ha.config.remote_nodes import defined_nodes
from ha.config.timing_conditions import Timing
from ha.corosync.io import conf
from ha.crm.model import two_nodes
from ha.directives import ConfigError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.ipc.client import listens
from ha.pe.model import commitments
from ha.pe.model.document import CibError, lxml_tree
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.msg import FencingStatus


class VoteQuorum(Struct, frozen=True):
    """The options of corosync's quorum, other than a quorum device, which counts as a tie-breaker."""

    two_node: bool = False
    tie_winners: tuple[str, ...] = ()
    """With `auto_tie_breaker`: the half that has the first of these nodes wins a tie."""


class Settings(Struct, frozen=True):
    """What ha.cf or corosync.conf, apphbd.cf, stonithd and the fence agents add to the CIB."""

    votes: dict[str, int]
    """By `node_key`."""
    timing: Timing
    has_tie_breaker: bool = False
    corosync: VoteQuorum | None = None
    """None on the built-in cluster layer."""
    fencing: FencingStatus | None = None
    """stonithd's device tests, watchdogs and sbd daemons. None without a running cluster."""
    fence_agents: dict[str, FenceMetadata] = {}
    """The metadata of the fence agents that are installed here."""

    @property
    def arbiter(self) -> str:
        return "the tie-breaker" if self.corosync is None else "the quorum device"

    @property
    def is_pair(self) -> bool:
        """True for two nodes of which neither has quorum while the other may be running."""
        has_rule = self.corosync is None or self.corosync.two_node
        return two_nodes.is_pair(self.votes, has_two_node_rule=has_rule, has_tie_breaker=self.has_tie_breaker)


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


def read_source(root: Root, content: Form | bytes | None) -> Source:
    """Return the cluster's CIB, that CIB with a form applied, or an XML file's. Raises ClientError."""
    is_running = changes.is_live() and (content is None or listens(root.socket_address("cib")))
    is_live = is_running and not isinstance(content, bytes)
    expectations: tuple[Expectation, ...] = ()
    warnings: tuple[str, ...] = ()
    replaced = None
    if isinstance(content, Form):
        has_base = is_running or not changes.is_live()
        cib = _parsed(read_cib(root, changes.PROGRAM)) if has_base else Document.empty().root
        merged, warnings = configuration.merge_form(root, content, cib, offline=not is_live)
        replaced = fencing_of(cib)
        cib[:] = [merged.configuration, *cib.iterfind("status")]
        expectations = tuple(merged.expectations)
    else:
        cib = _parsed(read_cib(root, changes.PROGRAM) if content is None else content)
    edited = EditedCib(etree.tostring(cib))
    etree.strip_elements(edited.root, etree.Comment)
    etree.strip_attributes(
        edited.status, *commitments.ATTRIBUTES
    )  # an idle cluster's commitments match its configuration
    etree.strip_attributes(edited.status, "expires")  # booth keeps renewing the tickets
    _complete_history(edited.status)
    nodes = _cluster_nodes(edited.root)
    if not nodes:
        remedy = "list them in the file, in YAML as `nodes: {alpha: {}, beta: {}}`"
        raise ClientError(Exit.CONFIGURATION, "the configuration has no nodes to rehearse on: ", remedy)
    assumptions = _bring_up(edited, nodes, is_live=is_live, is_form=isinstance(content, Form))
    settings, assumed = read_settings(root if is_live else None, nodes)
    devices = fencing_of(cib)
    reported, unknown = fencing_status(root, devices, replaced) if is_live else (None, [])
    settings = replace(settings, fencing=reported, fence_agents=fence_agents(root, devices))
    kinds = ("primitive", "group", "clone", "master", "bundle")
    ids = tuple(each.get("id", "") for part in cib.iterfind("configuration/resources") for each in part.iter(*kinds))
    defined = (node for part in cib.iterfind("configuration") for node in defined_nodes(part))
    nodes += tuple(node.name for node in defined if node.kind == "remote")
    return Source(edited.text(), settings, nodes, ids, expectations, (*assumptions, *assumed, *unknown), warnings)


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


def _complete_history(status: Element) -> None:
    """Add `on_node` to the entries of old CIBs. Without it, the scheduler cannot tell that simulated ones are newer."""
    for state in status.iterchildren("node_state"):
        for entry in state.iter("lrm_rsc_op"):
            entry.set("on_node", entry.get("on_node") or state.get("uname", ""))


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


def read_settings(root: Root | None, nodes: tuple[str, ...]) -> tuple[Settings, list[str]]:
    """Return the settings of the node `root`, or the defaults, and the assumptions."""
    if root is None:
        text = f"ha.cf has its defaults: one vote for each node, no tie-breaker, deadtime {Timing().deadtime_ms} ms"
        return Settings(dict.fromkeys(map(node_key, nodes), 1), Timing()), [text]
    try:
        ha_cf, apphbd = node_config.load(root), read_apphbd_settings(root)
        corosync = _vote_quorum(root, ha_cf) if ha_cf.cluster_layer == "corosync" else None
    except (HaCfError, ConfigError) as error:
        raise ClientError(Exit.CONFIGURATION, f"cannot read this node's votes and times: {error}") from error
    settings = settings_of(ha_cf, apphbd.watchdog_timeout_ms, corosync, nodes)
    return settings, [f"{settings.arbiter} is reachable"] if settings.has_tie_breaker else []


def settings_of(ha_cf: HaCf, watchdog_timeout_ms: int, corosync: VoteQuorum | None, nodes: tuple[str, ...]) -> Settings:
    """Return the settings of a node with this ha.cf, in a cluster that also has `nodes`."""
    timing = Timing(
        deadtime_ms=ha_cf.deadtime_ms,
        tie_breaker_wait_ms=ha_cf.tie_breaker_wait_ms,
        watchdog_timeout_ms=watchdog_timeout_ms,
    )
    votes = {name: ha_cf.weights.get(name, 1) for name in (*ha_cf.nodes, *map(node_key, nodes))}
    return Settings(votes, timing, ha_cf.has_tie_breaker, corosync)


def _vote_quorum(root: Root, ha_cf: HaCf) -> VoteQuorum:
    """Return the options in corosync.conf. Raises ConfigError. As in corosync, `auto_tie_breaker` ends `two_node`."""
    keys = conf.keys(root)
    if ha_cf.has_tie_breaker or keys.get("quorum.auto_tie_breaker", "0") == "0":
        return VoteQuorum(two_node=conf.load(root).two_node)
    names = {str(node_id): name for name, node_id in sorted(ha_cf.node_ids.items(), key=lambda pair: pair[1])}
    rule = keys.get("quorum.auto_tie_breaker_node", "lowest")
    ids = {"lowest": list(names)[:1], "highest": list(names)[-1:]}.get(rule) or rule.split()
    return VoteQuorum(tie_winners=tuple(names[node_id] for node_id in ids if node_id in names))
