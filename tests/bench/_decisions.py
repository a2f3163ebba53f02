# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.bench._decisions FILE [KIND ...]`: print the CPU seconds of each scheduler phase as JSON.

The phases are reading, scheduling and writing the graph. Then a diff of each KIND is scheduled incrementally, as the
pengine does it. The last graph of each kind is compared with a full run.
"""

from __future__ import annotations

import gc
import itertools
import json
import resource
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from lxml import etree

from ha.cib.language import parse as xml_reader
from ha.cib.language import saved_xml
from ha.cib.language.parse import parse
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.edit import Transaction
from ha.pe.core.engine import decide_on, schedule
from ha.pe.core.graph.text import graph_text
from ha.pe.core.graph.writer import write_graph
from ha.pe.core.reading import read
from ha.pe.core.stages import decide
from ha.pe.incremental.scheduler import IncrementalScheduler
from ha.pe.io.collector import paused_collector
from tests.unit.pe.small_cib import WITH_TIMEOUT, WITHOUT_PARAMETERS

NOW_S = 1_700_000_000
DIFFS = 3


def main(arguments: Sequence[str]) -> int:
    path, *kinds = arguments
    began = time.monotonic()
    # Larger than any cluster's; to see how time and memory grow.
    xml_reader.MAX_DOCUMENT_BYTES = saved_xml.MAX_DOCUMENT_BYTES = 1 << 30
    text = Path(path).read_bytes()
    told: dict[str, object] = {"spans": spans(text), "diffs": {}}
    usage = resource.getrusage(resource.RUSAGE_SELF)
    cpu_s = usage.ru_utime + usage.ru_stime
    told["whole"] = {
        "wall_s": time.monotonic() - began, "cpu_s": cpu_s, "peak_mb": usage.ru_maxrss / 1024, "status": 0,
    }  # fmt: skip
    gc.collect()
    text = at_rest(text) if kinds else text
    told["diffs"] = {kind: statistics.median(times_after(kind, text)) for kind in kinds}
    print(json.dumps(told))
    return 0


def spans(text: bytes) -> list[float]:
    """Time the three phases: reading the text, scheduling and writing the graph."""
    decide_on(read(b"<cib><configuration/></cib>", NOW_S))  # Raises the recursion limit.
    clock = time.process_time
    with paused_collector():
        at = [clock()]
        cluster = read(text, NOW_S)
        at.append(clock())
        decide(cluster)
        at.append(clock())
        graph_text(*write_graph(cluster))
        at.append(clock())
    return [later - earlier for earlier, later in itertools.pairwise(at)]


# After a diff ------------------------------------------------------------------------------------------------------


def at_rest(text: bytes) -> bytes:
    """Return the cluster with its start parameters recorded in the history. Otherwise every resource would restart."""
    root = etree.fromstring(text)
    for entry in root.iter("lrm_rsc_op"):
        if entry.get("op-digest") is None:
            entry.set("op-digest", WITH_TIMEOUT if entry.get("interval") != "0" else WITHOUT_PARAMETERS)
    return etree.tostring(root)


def times_after(kind: str, text: bytes) -> list[float]:
    """Return the seconds of each of DIFFS incremental scheduler runs after a change of this kind."""
    document = Document.from_bytes(text)
    sender = Document.from_bytes(text)
    document.snapshot()
    model = IncrementalScheduler(document.root)
    model.schedule(NOW_S)
    times = []
    for number in range(DIFFS):
        change = Transaction(sender)
        CHANGES[kind](change, sender, number)
        diff = change.diff()
        assert diff is not None, kind
        published = etree.tostring(diff)
        with paused_collector():
            began = time.process_time()
            transaction = Transaction(document)
            apply_diff(transaction, parse(published, is_own=True))
            document.snapshot()
            model.touch(transaction.parts(), transaction.altered())
            decision = model.schedule(NOW_S)
            times.append(time.process_time() - began)
    assert decision.graph_xml == schedule(etree.tostring(document.root), NOW_S).graph_xml, kind
    return times


def _result(change: Transaction, sender: Document, number: int) -> None:
    """Record a result of one resource again."""
    state = sender.root.findall("status/node_state")[-1]
    place = next(state.iter("lrm_rsc_op"), state)
    change.set_attributes(place, {**attributes_of(place), "crm-debug-origin": f"bench-{number}"})


def _failure(change: Transaction, sender: Document, number: int) -> None:
    """Change the fail count of one resource."""
    id = next(sender.root.iterfind("configuration/resources//primitive")).get("id")
    _set_transient(change, sender, f"fail-count-{id}#monitor_10000", str(number + 1))


def _attribute(change: Transaction, sender: Document, number: int) -> None:
    """Change a node attribute that nothing uses."""
    _set_transient(change, sender, "bench", str(number))


def _standby(change: Transaction, sender: Document, number: int) -> None:
    """A node goes into standby, and comes back."""
    _set_transient(change, sender, "standby", "off" if number % 2 else "on")


def _option(change: Transaction, sender: Document, number: int) -> None:
    """Change a cluster option."""
    block = next(sender.root.iterfind("configuration/crm_config/cluster_property_set"))
    _set_pair(change, block, "batch-limit", str(number + 10))


def _definition(change: Transaction, sender: Document, number: int) -> None:
    """Change a meta attribute of one resource."""
    element = sender.root.findall("configuration/resources//primitive")[-1]
    block = element.find("meta_attributes")
    if block is not None:
        _set_pair(change, block, "migration-threshold", str(number + 100))
        return
    block = etree.Element("meta_attributes", id="bench-meta")
    block.append(_pair("migration-threshold", str(number + 100)))
    change.append(element, block)


def _resource(change: Transaction, sender: Document, number: int) -> None:
    """A new resource, without a preference for any node."""
    section = next(sender.root.iterfind("configuration/resources"))
    identity = {"id": f"bench-{number}", "class": "ocf", "provider": "pacemaker", "type": "Dummy"}
    change.append(section, etree.Element("primitive", identity))


def _removal(change: Transaction, sender: Document, number: int) -> None:
    """Delete a running resource, and the constraints that refer only to it."""
    gone = sender.root.findall("configuration/resources/primitive")[-1]
    for constraint in sender.root.findall("configuration/constraints/*"):
        if constraint.get("rsc") == gone.get("id"):
            change.remove(constraint)
    change.remove(gone)


def _quorum_policy(change: Transaction, sender: Document, number: int) -> None:
    """Change an option that has no effect while the cluster has quorum."""
    block = next(sender.root.iterfind("configuration/crm_config/cluster_property_set"))
    _set_pair(change, block, "no-quorum-policy", ("freeze", "stop")[number % 2])


def _constraint(change: Transaction, sender: Document, number: int) -> None:
    """A new location constraint of one resource."""
    section = next(sender.root.iterfind("configuration/constraints"))
    id = sender.root.findall("configuration/resources//primitive")[-1].get("id") or ""
    node = next(sender.root.iterfind("configuration/nodes/node")).get("uname") or ""
    change.append(section, etree.Element("rsc_location", id=f"bench-{number}", rsc=id, node=node, score="1"))


def _loss(change: Transaction, sender: Document, number: int) -> None:
    """Lose a node and bring it back. Two of three changes are losses."""
    state = sender.root.findall("status/node_state")[-1]
    lost = {"in_ccm": "false", "crmd": "offline", "join": "down"}
    back = {"in_ccm": "true", "crmd": "online", "join": "member"}
    change.set_attributes(state, attributes_of(state) | (back if number % 2 else lost))


def _return(change: Transaction, sender: Document, number: int) -> None:
    """Bring back a partitioned node whose history is still known. Two of three changes are returns."""
    _loss(change, sender, number + 1)


def _boot(change: Transaction, sender: Document, number: int) -> None:
    """Bring back a node without history, so that every resource must be probed. Two of three changes are returns."""
    for history in sender.root.findall("status/node_state")[-1].findall("lrm/lrm_resources/*"):
        change.remove(history)
    _return(change, sender, number)


def _answers(change: Transaction, sender: Document, number: int) -> None:
    """A booted node reports its probe results in two batches: nothing runs there."""
    place = sender.root.findall("status/node_state")[-1].find("lrm/lrm_resources")
    if place is None:
        return
    if number == 0:
        for history in place:
            change.remove(history)
        return
    for definition in sender.root.findall("configuration/resources//primitive")[number % 2 :: 2]:
        id = definition.get("id") or ""
        names = ("class", "provider", "type")
        entry = etree.Element(
            "lrm_resource", {"id": id, **{n: definition.get(n) or "" for n in names if definition.get(n)}}
        )
        etree.SubElement(entry, "lrm_rsc_op", {
            "id": f"{id}_last_0", "operation_key": f"{id}_monitor_0", "operation": "monitor", "interval": "0",
            "rc-code": "7", "op-status": "0", "call-id": "1", "transition-key": "1:1:7:bench",
        })  # fmt: skip
        change.append(place, entry)


def _maintenance(change: Transaction, sender: Document, number: int) -> None:
    """Turn maintenance mode on and off."""
    block = next(sender.root.iterfind("configuration/crm_config/cluster_property_set"))
    _set_pair(change, block, "maintenance-mode", ("true", "false")[number % 2])


CHANGES: dict[str, Callable[[Transaction, Document, int], None]] = {
    "result": _result,
    "fail count": _failure,
    "attribute": _attribute,
    "standby": _standby,
    "option": _option,
    "definition": _definition,
    "resource": _resource,
    "constraint": _constraint,
    "removal": _removal,
    "policy": _quorum_policy,
    "loss": _loss,
    "return": _return,
    "boot": _boot,
    "answers": _answers,
    "maintenance": _maintenance,
}


def _set_transient(change: Transaction, sender: Document, name: str, value: str) -> None:
    """Set a transient attribute of the last node, as attrd does."""
    state = sender.root.findall("status/node_state")[-1]
    owner = state.find("transient_attributes")
    if owner is not None:
        _set_pair(change, owner[0], name, value)
        return
    owner = etree.Element("transient_attributes", id=state.get("id") or "")
    etree.SubElement(owner, "instance_attributes", id="bench-transient").append(_pair(name, value))
    change.append(state, owner)


def _set_pair(change: Transaction, block: etree._Element, name: str, value: str) -> None:
    pair = next((pair for pair in block if pair.get("name") == name), None)
    if pair is None:
        change.append(block, _pair(name, value))
    else:
        change.set_attributes(pair, {**attributes_of(pair), "value": value})


def _pair(name: str, value: str) -> etree._Element:
    return etree.Element("nvpair", id=f"bench-{name.replace('#', '-')}", name=name, value=value)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
