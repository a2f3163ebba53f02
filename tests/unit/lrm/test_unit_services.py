# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations on a unit with its parts, and who holds its permits."""

import subprocess

import pytest

from ha.lib import unit_guards
from ha.lrm.core import unit_services
from ha.lrm.core.unit_failures import Ending, explained
from ha.lrm.core.unit_guarding import cover, is_boot_link, read_owners
from ha.lrm.core.unit_services import Service
from ha.lrm.core.unit_steps import Ask, AwaitJob
from ha.lrm.io.unit_permits import Permits
from ha.lrm.model.unit_plans import PlannedUnits
from ha.lrm.model.units import unit_path
from ha.lrm.msg import ManagedUnit, UnitPlan
from ha.root import Root
from tests.documents import REPOSITORY

DEFAULTS = {"LoadState": "loaded", "ActiveState": "inactive", "Job": (0, "/"), "Type": "notify"}
DEFAULTS |= {"Persistent": False, "Accept": False}
ACTIVE = {"ActiveState": "active"}


class Node:
    """`units` has the properties of systemd's units, and `planned` the fields of the resources."""

    def __init__(self, folder, units, planned):
        self.root, self.units, self.stopped = Root(str(folder)), units, []
        self.permits = Permits(self.root, lambda _level, text: pytest.fail(text))
        defaults = {"is_guarded": True}
        managed = (
            ManagedUnit(resource_id=x, agent_type=x, **{"component": x} | defaults | y) for x, y in planned.items()
        )
        self.planned = PlannedUnits(UnitPlan(units=tuple(managed)))

    def run(self, operation, unit, **more):
        return self.finish(unit_services.action(operation, Service(unit, self.planned), **more))

    def cover(self, *arguments, **more):
        return self.coverage(*arguments, **more).units

    def coverage(self, unit, is_guarded=False, ends_yield=False, candidates=()):
        service, parts = Service(unit, self.planned), self.finish(read_owners(candidates))
        return self.finish(cover(service, parts, is_guarded=is_guarded, ends_yield=ends_yield, is_busy=lambda: False))

    def finish(self, dialogue):
        """Return the dialogue's outcome, or None if it keeps waiting."""
        dialogue, reply = self.permits.serve(dialogue), None
        for _ in range(500):
            try:
                step = dialogue.send(reply)
            except StopIteration as end:
                return end.value
            reply = self.answer(step) if isinstance(step, Ask) else "done" if isinstance(step, AwaitJob) else None
        return None

    def get(self, unit, name):
        return (DEFAULTS | {"Names": [unit]} | self.units[unit]).get(name, [])

    def answer(self, ask):
        match ask.method, ask.arguments:
            case "Get", (_, name):
                return (("v", self.get(next(each for each in self.units if unit_path(each) == ask.path), name)),)
            case "GetUnit" | "LoadUnit", (unit,):
                return (unit_path(unit),)
            case "StartUnit" | "StopUnit", (unit, _):
                self.units[unit] = self.units[unit] | {
                    "ActiveState": "active" if ask.method == "StartUnit" else "inactive"
                }
                self.stopped += [unit] if ask.method == "StopUnit" else []
                return ("/job/1",)
            case "ListUnitsByNames", (names,):
                return (
                    [(x, "", "", self.get(x, "ActiveState"), "", "", "", self.get(x, "Job")[0], "", "") for x in names],
                )
        return ([],)

    @property
    def permitted(self):
        return sorted(set().union(*unit_guards.read_permits(self.root).values()))


def test_a_stop_ends_the_parts_but_no_target_and_no_other_resource(tmp_path):
    units = {
        "a.timer": {"Triggers": ["a.service"], "ConsistsOf": ["all.target", "other.service"]},
        "a.service": {"ConsistsOf": ["log.service", "a.timer"]},
        "log.service": {},
        "all.target": {},
        "other.service": {"Names": ["other.service", "alias.service"]},
    }
    node = Node(tmp_path, units, {"a.timer": {}, "alias": {}})
    assert (node.run("start", "a.timer").rc, node.permitted) == (0, ["a.service", "a.timer", "log.service"])
    assert (node.run("stop", "a.timer").rc, node.permitted) == (0, [])
    assert node.stopped == ["a.timer", "a.service", "log.service"]


def test_a_job_of_two_timers_is_left_to_the_one_that_runs(tmp_path):
    timer = {"Triggers": ["job.service"]}
    node = Node(tmp_path, {"a.timer": timer, "b.timer": timer, "job.service": ACTIVE}, {"a.timer": {}, "b.timer": {}})
    assert node.run("monitor", "b.timer").rc == 1
    node.run("start", "a.timer")
    assert (node.run("monitor", "b.timer").rc, node.run("stop", "b.timer").rc) == (7, 0)
    assert (node.stopped, node.permitted) == (["b.timer"], ["a.timer", "job.service"])


def test_a_failed_part_degrades_the_monitor_and_fails_no_probe(tmp_path):
    units = {"a.timer": ACTIVE | {"Triggers": ["a.service"]}, "a.service": {"ActiveState": "failed"}}
    node = Node(tmp_path, units, {"a.timer": {}})
    assert (node.run("monitor", "a.timer").rc, node.run("monitor", "a.timer", is_recurring=True).rc) == (0, 190)


@pytest.mark.parametrize(("yields", "permitted"), [(False, []), (True, ["a.service"])])
def test_a_probe_of_a_stopped_unit_ends_a_lift_but_no_yield(tmp_path, yields, permitted):
    node = Node(tmp_path, {"a.service": {}}, {"a": {"yields": yields}})
    unit_guards.grant(node.root, "a.service", unit_guards.OPERATOR)
    assert (node.run("monitor", "a.service").rc, node.permitted) == (7, permitted)


@pytest.mark.parametrize(
    ("planned", "rc"),
    [({}, 1), ({"component": "x"}, None), ({"component": "x", "group": "g"}, 0), ({"is_guarded": False}, 0)],
    ids=["unrelated", "connected, so it waits", "later in its group", "no guard"],
)
def test_a_unit_does_not_start_without_the_guarded_unit_that_it_requires(tmp_path, planned, rc):
    node = Node(tmp_path, {"a.service": {"Requires": ["b.service"]}, "b.service": {}}, {"a": planned, "b": planned})
    outcome = node.run("start", "a.service")
    assert (outcome and outcome.rc) == rc


QUEUED = {"Job": (7, "/job/7")}


@pytest.mark.parametrize(
    ("properties", "is_guarded", "is_permitted"),
    [(ACTIVE, False, True), ({}, False, False), (QUEUED, False, True), (QUEUED, True, False)],
)
def test_a_running_unit_is_permitted_but_no_start_that_its_guard_holds(tmp_path, properties, is_guarded, is_permitted):
    units = {"a.service": properties | {"ConsistsOf": ["data.mount"]}, "data.mount": {}}
    node = Node(tmp_path, units, {"a": {}})
    assert node.cover("a.service", is_guarded) == ("a.service",)
    assert ("a.service" in node.permitted) == is_permitted


@pytest.mark.parametrize(
    ("properties", "is_guarded", "guards"), [(ACTIVE, False, 0), (ACTIVE, True, 1), ({}, False, 1)]
)
def test_an_unmanaged_unit_gets_no_first_guard_where_it_runs(tmp_path, properties, is_guarded, guards):
    node = Node(tmp_path, {"a.service": properties}, {"a": {"is_unmanaged": True}})
    assert len(node.cover("a.service", is_guarded)) == guards


@pytest.mark.parametrize(("holder", "is_unexpected"), [("", True), ("b.service", False)])
def test_a_part_that_runs_for_no_resource_is_reported_once(tmp_path, holder, is_unexpected):
    node = Node(tmp_path, {"a.service": {"ConsistsOf": ["p.service"]}, "p.service": ACTIVE}, {"a": {}})
    if holder:
        unit_guards.grant(node.root, "p.service", holder)
    assert [node.coverage("a.service").is_unexpected for _ in range(2)] == [is_unexpected, False]
    assert unit_guards.holders_of(node.root, "p.service") == {holder or "a.service"}


def test_heartbeat_itself_gets_no_guard(tmp_path):
    assert Node(tmp_path, {"heartbeat.service": {}}, {"heartbeat": {}}).cover("heartbeat.service") == ()


@pytest.mark.parametrize(("others", "templates"), [({}, ["w@.service"]), ({"w@2": {}}, [])])
def test_a_guard_covers_all_instances_of_a_part_and_parts_that_are_not_loaded(tmp_path, others, templates):
    part = {"PartOf": ["a.service"]}
    units = {"a.service": ACTIVE | {"ConsistsOf": ["w@1.service"]}, "w@1.service": part, "w@any-instance.service": part}
    node = Node(tmp_path, units | {"rare.service": part, "former.service": {}}, {"a": {}} | others)
    guards = node.cover("a.service", candidates=("rare.service", "former.service", "w@.service"))
    assert sorted(guards) == node.permitted == ["a.service", "rare.service", *templates, "w@1.service"]


@pytest.mark.parametrize(
    ("target", "is_part", "is_removed"),
    [("multi-user", True, True), ("nfs-client", False, True), ("own", True, False), ("shop", False, False)],
)
def test_disabling_leaves_the_links_by_which_a_resource_starts_a_unit(target, is_part, is_removed):
    assert is_boot_link(f"{target}.target", is_part=is_part, resources={"shop.target"}) == is_removed


def test_a_reason_has_the_last_lines_that_fit_without_their_secrets():
    lines = ["x " * 200, "y " * 200, "cannot reach postgresql://shop:hunter2@db/\x1b >>> 'requirepass hunter2'"]
    reason = explained("it has failed", Ending("it exited with status 1", 0, False), lines)
    assert reason.startswith("it has failed: it exited with status 1; its last lines: y y y")
    assert "cannot reach" in reason and "hunter2" not in reason and reason.isprintable()
    assert "MIIE" not in explained(
        "", None, ["MIIEvQIBADANBgkqhkiG9w0BAQEFAASC", "MIIE==", "-----END PRIVATE KEY-----"]
    )


@pytest.mark.parametrize("missing", ["", "usr/lib/ha/share/skipped-start", "etc/ha.d/ha.cf"])
def test_the_generator_guards_the_listed_units_while_this_release_has_a_cluster(tmp_path, missing):
    root, output, names = Root(str(tmp_path)), tmp_path / "output", ["-odd.service", "dev\\x2da@b:c.socket"]
    output.mkdir()
    for name in {"usr/lib/ha/share/skipped-start", "etc/ha.d/ha.cf"} - {missing}:
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    unit_guards.write_guards(root, [unit_guards.Guard(each, each, "web") for each in names], "two\nlines")
    command = [REPOSITORY / "init/heartbeat-guard-generator", output]
    subprocess.run(command, env={"HA_ROOT": root.prefix, "PATH": "/usr/bin:/bin"}, check=True)
    found = {each.parent.name: each.read_text() for each in output.glob("*/*.conf")}
    assert sorted(found) == ([] if missing else [f"{each}.d" for each in names])
    assert all(f"=/run/heartbeat-units/{name.removesuffix('.d')}\n" in text for name, text in found.items())
