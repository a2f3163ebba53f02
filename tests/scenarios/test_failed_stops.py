# SPDX-License-Identifier: GPL-2.0-or-later
"""A failed stop gets no node fenced for what a fencing cannot cure. The failing resource's name here is target."""

from __future__ import annotations

import pytest

from ha.cib.language.history import NOT_CONFIGURED
from ha.cib.msg import Write
from ha.sim.agents import Misbehaviour
from tests.scenarios.test_first_starts import TARGET, Site

pytestmark = pytest.mark.heavy_repeats

DRAWN = "location drawn target inf: {}"


def bans(site):
    return [each.subjects for each in site.problems("banned-after-stop")]


def after_failed_move(count, node="n2", *lines):
    """Return a cluster in which target has run well, and was then drawn to a node on which its start and stop fail."""
    site = Site(count)
    site.apply(TARGET, f"location away target -1: {node}", *lines)
    for operation in ("start", "stop"):
        site.misbehave(Misbehaviour("fails", "target", operation, node))
    site.apply(DRAWN.format(node))
    return site


def test_a_misconfigured_new_resource_fences_nobody_even_after_a_cleanup_or_under_a_new_dc():
    site = Site(2)
    for operation in ("monitor", "stop"):
        site.misbehave(Misbehaviour("fails", "target", operation, rc=NOT_CONFIGURED))
    site.apply(TARGET)
    (problem,) = site.blocks()
    assert "on n1, n2, where it has never started" in problem.text

    site.kill(site.state("n1").dc, "crmd")
    site.settle()
    site.clean_up("target", "n1", only_failed=True)
    site.settle()
    assert (site.fencings, len(site.blocks()), bans(site)) == (0, 1, [])

    site.behave()
    site.clean_up("target", "n1", only_failed=True)
    site.settle()
    assert (site.fencings, site.blocks(), len(site.places()["target"])) == (0, [], 1)


@pytest.mark.parametrize(("count", "node"), [(2, "n1"), (3, "n3")], ids=["the DC of two", "one of three"])
def test_the_ban_outlasts_a_power_cut_and_ends_with_a_cleanup(count, node):
    site = after_failed_move(count, node)
    assert (site.fencings, bans(site)) == (1, [("target", node)])
    assert site.places()["target"] != [node]

    for name in site.names:
        site.power_off(name)
    site.settle()
    assert (site.fencings, bans(site)) == (1, [("target", node)])
    assert site.places()["target"] != [node]

    site.behave()
    site.clean_up("web", site.entry, only_failed=True)
    site.settle()
    assert bans(site) == [("target", node)]
    site.clean_up("target", site.entry, only_failed=True)
    site.settle()
    assert (site.fencings, bans(site), site.places()["target"]) == (1, [], [node])


@pytest.mark.parametrize(
    "lines", [(), ("primitive ip ocf:heartbeat:Dummy", "group both ip target")], ids=["alone", "in a group"]
)
def test_the_failed_stop_of_the_last_try_blocks(lines):
    site = after_failed_move(2, "n2", *lines)
    site.apply("location barred target -inf: n1")
    (problem,) = site.blocks()
    assert (site.fencings, site.places()["target"]) == (1, ["n2"])
    assert "as it did before the last fencing" in problem.text


@pytest.mark.heavy
def test_a_last_try_that_succeeds_is_not_moved_back():
    site = after_failed_move(2)
    site.behave()
    site.apply("location barred target -inf: n1")
    site.apply("location barred target 0: n1")
    assert (site.fencings, site.places()["target"], bans(site)) == (1, ["n2"], [("target", "n2")])


@pytest.mark.heavy
@pytest.mark.parametrize(
    "line", [f"{TARGET} op stop interval=0 on-fail=fence", "rsc_ticket needs main: web"], ids=["on-fail", "ticket"]
)
def test_the_last_try_gets_the_node_fenced_once_more_if_others_rely_on_that(line):
    site = after_failed_move(2, "n2", line)
    site.apply("location barred target -inf: n1")
    site.settle()
    assert (site.fencings, site.blocks(), site.places().get("target")) == (2, [], None)


@pytest.mark.heavy
@pytest.mark.parametrize("on_fail", ["block", "ignore"])
def test_a_failed_stop_that_fences_nobody_leaves_no_ban(on_fail):
    site = after_failed_move(2, "n2", f"{TARGET} op stop interval=0 on-fail={on_fail}")
    assert (site.fencings, bans(site)) == (0, [])


@pytest.mark.heavy
def test_a_clone_stays_off_the_node_while_it_runs_elsewhere():
    site = Site(3)
    site.apply(TARGET, "clone targets target")
    for operation in ("start", "stop"):
        site.misbehave(Misbehaviour("fails", "target", operation, "n3"))
    site.node("n3").agents.break_resource("target")
    site.settle()
    assert (site.fencings, site.blocks(), site.places()["target"]) == (1, [], ["n1", "n2"])


@pytest.mark.heavy
def test_a_new_resource_does_not_inherit_the_ban_of_a_deleted_one():
    site = after_failed_move(2)
    site.behave()
    for xpath in ("//rsc_location[@rsc='target']", "//primitive[@id='target']"):
        site.write("n1", Write(request_id=site.request_id(), operation="delete-all", xpath=xpath))
    site.settle()
    site.apply(TARGET, DRAWN.format("n2"))
    assert (bans(site), site.places()["target"]) == ([], ["n2"])


def test_a_failed_stop_is_on_disk_before_its_node_is_fenced():
    site = Site(2, {"disks": "lazy"})
    site.apply(TARGET, "location here target 1: n2")
    site.misbehave(Misbehaviour("fails", "target", "stop", count=1))
    site.node("n2").agents.break_resource("target")
    assert site.world.run_while(lambda: not any("fencing n2" in str(line) for line in site.world.lines()), 30_000, 20)
    for name in site.names:
        site.power_off(name)
    site.settle()
    assert (bans(site), site.places()["target"]) == ([("target", "n2")], ["n1"])
