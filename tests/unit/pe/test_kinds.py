# SPDX-License-Identifier: GPL-2.0-or-later
"""A new kind of resource needs only its class and an entry in the table of kinds."""

from __future__ import annotations

import subprocess
import sys

import pytest
from lxml import etree

from ha.cib.language.scores import MINUS_INFINITY
from ha.cli.render.monitor.xml_resources import append_resources
from ha.cli.render.status_text import status_lines
from ha.pe.core.constraints import colocation
from ha.pe.core.engine import schedule
from ha.pe.core.kinds import table as kinds
from ha.pe.core.kinds.group import Group
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, Plan, cib, primitive, running


class Twin(Group):
    """Two resources that never share a node."""

    __slots__ = ()

    def unpack(self):
        usable = super().unpack() and len(self.children) == 2
        self.colocated = self.ordered = False
        return usable

    def internal_constraints(self):
        super().internal_constraints()
        colocation.new_colocation("#twins", None, MINUS_INFINITY, *self.children, influence=True)


TWINS = f'<twin id="T">{primitive("A")}{primitive("B")}</twin>'


@pytest.fixture(autouse=True)
def twin(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(kinds.KINDS, "twin", Twin)


def starts(resources: str) -> set[str]:
    """Return the start actions, as KEY@NODE."""
    return {name for name in Plan(schedule(cib(resources=resources), NOW).graph_xml).executed() if "_start_" in name}


def test_members_of_a_new_kind_follow_its_constraints() -> None:
    assert starts(TWINS) == {"A_start_0@n2", "B_start_0@n1"}


def test_a_new_kind_can_be_cloned() -> None:
    started = {name.partition("_")[0] for name in starts(f'<clone id="C">{TWINS}</clone>')}
    assert started == {"A:0", "B:0", "A:1", "B:1"}


def test_a_new_kind_is_shown_with_its_members() -> None:
    cluster = schedule(cib(resources=TWINS, history=[running("A", "n1")]), NOW).cluster
    lines = list(status_lines(cluster))
    title = lines.index("  * Resource Twin: T:")
    assert [line.split()[1] for line in lines[title + 1 :]] == ["A", "B"]
    assert lines[title + 1].endswith("Started n1")
    listed = etree.Element("cluster")
    append_resources(listed, cluster)
    assert [element.get("id") for element in listed.iterfind("resources/group[@id='T']/resource")] == ["A", "B"]


def test_a_new_kind_is_scheduled_incrementally_as_in_a_full_run() -> None:
    others = "".join(map(primitive, "CDEF"))
    follower = Follower(cib(resources=others))
    for resources in (others, others + TWINS, TWINS.replace("10s", "20s") + others, f'<clone id="C">{TWINS}</clone>'):
        for history in ([], [running("A", "n1")], [running("A", "n1"), running("C", "n2")]):
            follower.follow(cib(resources=resources, history=history))
            follower.check(NOW)


@pytest.mark.parametrize("tag", ["", "__init__", "Twin", "os", "twin.os", "a-b", "{urn:a}twin", "../kinds/clone", "\0"])
def test_an_unknown_tag_has_no_kind(tag: str) -> None:
    assert kinds.kind_of(tag) is None


def test_a_worker_has_all_kinds_in_memory() -> None:
    """A worker imports nothing while it schedules: after an upgrade, the files on disk are of another version."""
    decide = f"""if True:
        import sys
        import ha.pe.daemon
        from lxml import etree
        from ha.pe.incremental.scheduler import IncrementalScheduler
        tree = etree.fromstring(sys.stdin.buffer.read())
        sys.path_importer_cache.clear()
        sys.path_hooks.clear()  # Nothing can be imported any more.
        print(len(IncrementalScheduler(tree).schedule({NOW}).synapses))
    """
    ports = '<network ip-range-start="192.0.2.9" control-port="9"/>'
    resources = (
        f'<group id="G">{primitive("A")}{primitive("B")}</group><master id="M">{primitive("C")}</master>'
        f'<clone id="N">{primitive("D", meta={"notify": "true"})}</clone>'
        f'<bundle id="K"><docker image="i" replicas="2"/>{ports}{primitive("E")}</bundle>'
    )
    text = cib(resources=resources)
    run = subprocess.run([sys.executable, "-c", decide], input=text, capture_output=True, timeout=60, check=False)
    assert (run.stdout.decode(), run.stderr) == (f"{len(schedule(text, NOW).synapses)}\n", b"")
