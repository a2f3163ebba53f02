# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources a drill covers, where, and what their predecessors supply."""

import pytest

from ha.client.drill.supplies import Supplies
from ha.client.drill.tasks import in_turn, tasks_of
from ha.client.errors import ClientError
from tests.unit.drill.samples import ADDRESS, MOUNT, VOLUMES, after, cluster_of

BANS = "constraints: [{location: {resource: app, node: n2, score: -INFINITY}}, %s]\n"
ONLY_ON_N1 = after() + BANS % "{location: {resource: app, node: n3, score: -INFINITY}}"


def task(text, name=None, **options):
    return next(each for each in tasks_of(cluster_of(text, **options), name) if each.name == "app")


def test_the_node_with_the_resource_comes_first_and_a_banned_or_offline_one_is_not_asked():
    assert list(task(after(), on="n3").sites) == ["n3", "n1", "n2"]
    found = task(after() + BANS % "", offline=["n3"])
    assert (list(found.sites), found.omitted) == (["n1"], {"n3": "the node is offline"})


@pytest.mark.parametrize("text", [
    ONLY_ON_N1, after(app="agent: IPaddr2, meta: {target-role: Stopped}"),
    after(app="agent: IPaddr2, meta: {is-managed: false}"),
])  # fmt: skip
def test_a_resource_without_failover_is_drilled_only_by_name_and_not_watched(text):
    assert not task(text).sites
    assert task(text, "g").sites and not task(text, "g").is_watched


def test_a_fence_device_is_left_to_its_own_drill():
    assert "ha fencing drill app" in task(after(app="agent: 'stonith:fence_x'"), "app").omitted[""]


def test_an_unknown_name_is_refused():
    with pytest.raises(ClientError, match="nothing"):
        task(after(), "nothing")


@pytest.mark.parametrize(("constraint", "mounts"), [
    ("order: {first: fs, then: app}", ("/srv/data",)), ("colocation: {resource: app, with: fs}", ("/srv/data",)),
    ("order: {first: app, then: fs}", ()), ("colocation: {resource: app, with: fs, score: -5}", ()),
    ("order: {first: fs, then: x}}, {order: {first: x, then: app}", ("/srv/data",)),
])  # fmt: skip
def test_constraints_make_predecessors(constraint, mounts):
    text = f"resources: {{fs: {{{MOUNT}}}, x: {{{ADDRESS}}}, app: {{agent: IPaddr2}}}}\nconstraints: [{{{constraint}}}]"
    assert task(text).sites["n2"].supplies.mounts == mounts


def test_supplies():
    link = "agent: 'ocf:heartbeat:symlink', params: {link: /etc/app}"
    found = task(after(VOLUMES, MOUNT, r"agent: 'systemd:srv-a\x2db.mount'", ADDRESS, link))
    assert found.sites["n2"].supplies == Supplies(
        ("/srv/a-b", "/srv/data"), ("/etc/app",), ("192.0.2.9",), ("p4", "p0")
    )
    assert found.sites["n1"].supplies == Supplies(("/srv/a-b", "/srv/data"))


def test_a_budget_goes_to_the_favoured_and_then_round():
    tasks = tasks_of(cluster_of(after(ADDRESS, ADDRESS, ADDRESS)))
    assert [each.name for each in in_turn(tasks, "p2", {"p1"})] == ["p1", "p2", "app", "p0"]
