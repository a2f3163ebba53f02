# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the cluster in a playground, loads configurations into it and queries its state."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.language.parse import parse, parse_own
from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import quoteattr
from ha.cib.msg import Write, Written
from ha.client.errors import SourceError
from ha.client.source.cib import connect
from ha.client.source.idle import await_idle
from ha.client.source.workers import ask_if_running
from ha.crm.msg import GetState, Phase, State, Timeline, WatchTimeline
from ha.heartbeat.model.ha_cf import Profile
from ha.ipc.client import Connection, NotConnected
from ha.playground import control, layout
from ha.playground.layout import Layout, PlaygroundError

FORM_TIMEOUT_S = 60
CRMD_TIMEOUT_MS = 5_000
WRITE_TIMEOUT_MS = 30_000

BASE_CONFIGURATION = """\
<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
      <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="off"/>
    </cluster_property_set>
  </crm_config>
  <resources>
    <primitive id="power-switch" class="stonith" type="fence_playground">
      <instance_attributes id="power-switch-parameters">
        <nvpair id="power-switch-socket" name="socket" value={socket}/>
        <nvpair id="power-switch-hosts" name="pcmk_host_list" value="{hosts}"/>
        <nvpair id="power-switch-check" name="pcmk_host_check" value="static-list"/>
      </instance_attributes>
    </primitive>
  </resources>
</configuration>
"""


def up(folder: Path, count: int, profile: Profile, report: Callable[[str], None]) -> Layout:
    """Create and start a playground with fencing configured, and pass progress lines to `report`. Raises
    PlaygroundError.
    """
    try:
        running = control.is_up(layout.load(folder))
    except PlaygroundError:
        running = False
    if running:
        raise PlaygroundError(
            f"a playground runs in {folder} already: ", f"end it with 'ha playground down --dir {folder}'"
        )
    place = layout.create(folder, count, profile)
    start(place, report)
    return place


def start(place: Layout, report: Callable[[str], None]) -> None:
    """Power on the nodes of a new playground, wait for their cluster and configure fencing. Raises PlaygroundError."""
    control.start_hub(place)
    began = time.monotonic()
    for node in place.nodes:
        control.order(place, f"on {node}")
    report(f"{len(place.nodes)} nodes have power (profile {place.profile})")
    await_cluster(place, place.nodes)
    report(f"they form a cluster after {time.monotonic() - began:.1f} s; the DC is {dc(place)}")
    base = BASE_CONFIGURATION.format(socket=quoteattr(str(place.hub_socket)), hosts=" ".join(place.nodes))
    load_configuration(place, base.encode(), "the playground's own configuration")


def await_cluster(place: Layout, nodes: tuple[str, ...], timeout_s: float = FORM_TIMEOUT_S) -> None:
    """Wait until these nodes form one cluster and its DC is idle. Raises PlaygroundError on timeout."""
    deadline = time.monotonic() + timeout_s
    what, remedy = f"{' '.join(nodes)} form a cluster and settle", f"see {place.folder}"
    control.await_condition(lambda: are_in_one_cluster(place, nodes), timeout_s, what, remedy)
    try:
        settled = await_idle(place.root(nodes[0]), deadline)
    except NotConnected as error:
        raise PlaygroundError(f"{nodes[0]}: {error}") from error
    if not settled or not are_in_one_cluster(place, nodes):
        raise PlaygroundError(f"timed out after {timeout_s:g} s waiting until {what}", remedy)


def are_in_one_cluster(place: Layout, nodes: tuple[str, ...]) -> bool:
    """Return True if all these nodes report the same DC and are online in the CIB status."""
    dcs = {known.dc if known else "" for known in (state(place, node) for node in nodes)}
    if len(dcs) != 1 or "" in dcs:
        return False
    try:
        status = connect(place.root(nodes[0]), "playground").query(xpath="/cib/status/node_state", no_children=True)
    except SourceError:
        return False
    online = {
        node_key(entry.get("uname", ""))
        for entry in parse_own(f"<all>{status}</all>").iter("node_state")
        if entry.get("join") == "member" and entry.get("crmd") == "online"
    }
    return online >= set(nodes)


def state(place: Layout, node: str) -> State | None:
    """Return the state of the node's crmd, or None if it does not answer."""
    root = place.root(node)
    return ask_if_running(root, "crmd", State, lambda n: GetState(request_id=n), CRMD_TIMEOUT_MS, "playground")


def dc(place: Layout) -> str:
    """Return the DC as reported by the first node that knows one, or "" if no node does."""
    for node in place.nodes:
        known = state(place, node)
        if known and known.dc:
            return known.dc
    return ""


def describe(place: Layout, node: str) -> str:
    known = state(place, node)
    if known is None:
        return "its crmd does not answer"
    return f"crmd {known.fsm}, DC {known.dc or 'none'}"


def timeline(place: Layout, node: str) -> list[Phase]:
    """Return the phases of recent recoveries, as recorded by the node's crmd."""
    with Connection.open(place.root(node), "crmd", program="playground") as crmd:
        answer = crmd.ask(WatchTimeline(request_id=crmd.new_request_id()), CRMD_TIMEOUT_MS)
    assert isinstance(answer, Timeline), type(answer)
    return answer.phases


def with_own_node_ids(place: Layout, xml: bytes) -> bytes:
    """Return a configuration in which the playground's nodes have the ids that its cluster gave them.

    An entry with another id would count as a second node of that name, and the cluster would fence it.
    """
    try:
        configuration = parse(xml)
        listed = parse_own(connect(place.root(place.nodes[0]), "playground").query(scope="nodes"))
    except (Refusal, SourceError) as error:
        raise PlaygroundError(f"the configuration cannot be loaded: {error}") from error
    ids = {node.get("uname"): node.get("id", "") for node in listed}
    nodes = [node for node in configuration.iter("node") if node_key(node.get("uname", "")) in ids]
    for node in nodes:
        node.set("id", ids[node_key(node.get("uname", ""))])
    return etree.tostring(configuration, encoding="utf-8") if nodes else xml


def load_configuration(place: Layout, xml: bytes, name: str) -> None:
    """Merge a <cib> or <configuration> into the cluster's CIB. Raises PlaygroundError if the write is refused."""
    for node in place.nodes:
        try:
            with Connection.open(place.root(node), "cib", program="playground") as cib:
                request = Write(
                    request_id=cib.new_request_id(),
                    operation="modify",
                    xml=xml.decode(),
                    allow_create=True,
                    origin="playground",
                )
                written = cib.ask(request, WRITE_TIMEOUT_MS)
        except NotConnected:
            continue
        if isinstance(written, Written) and written.outcome == "committed":
            return
        reason = written.reason if isinstance(written, Written) else type(written).__name__
        raise PlaygroundError(f"{name} is refused: {reason}")
    raise PlaygroundError(f"{name} cannot be loaded: no node's cib answers")
