# SPDX-License-Identifier: GPL-2.0-or-later
"""What counts as a finding on the standby n2, beside n1, where the resource runs."""

import pytest
from msgspec.structs import replace

from ha.client.drill.judging import Comparison
from ha.client.drill.tasks import tasks_of
from ha.drill.model import Facts, Interface, NodeFacts, Outcome, Place, Report, Tree
from tests.unit.drill.samples import ADDRESS, MOUNT, VOLUMES, after, cluster_of

PASSED, FAILED, HANGS = Outcome("passed"), Outcome("failed", "bad", 1, 7), Outcome("timeout", "no answer")
OTHER, IMPOSSIBLE = replace(FAILED, signature=8), Outcome("skipped", "no root")


def judged(predecessors, here, there=Facts(), control=None, *, on="n1", reports=(Report(), Report())):  # noqa: B008
    """Return the result for n2. Every control that it asks for ends as `control`."""
    (task,) = tasks_of(cluster_of(after(*predecessors), on=on), "app")
    answers = {"n1": replace(reports[0], facts={"app": there}), "n2": replace(reports[1], facts={"app": here})}
    comparison = Comparison(task, "n2", answers)
    return comparison.result([(each, control) for each in comparison.controls() if control])


def codes(result):
    return [each.code for each in result.problems]


@pytest.mark.parametrize(("predecessors", "key", "there", "found"), [
    ([], "config", Place("/etc/a", "present"), ["file-missing"]),
    ([], "config", Place("/etc/a", "missing"), []),
    ([], "binary", Place("/opt/a", "present", kind="program"), ["program-missing"]),
    ([], "syslog_config", Place("/etc/a", "present"), ["file-missing"]),
    ([], "datadir", Place("/var/lib/a", "present", kind="folder"), ["file-missing"]),
    ([], "datadir", Place("/var/lib/a", "present", kind="folder", is_new=True), []),
    ([], "config", Place("/srv/a", "present", is_new=True), ["file-missing"]),
    ([], "pidfile", Place("/var/lib/a", "present"), []),
    ([], "options 1", Place("/run/a", "present"), []),
    ([], "where", Place("/srv/a", "present", kind="channel"), []),
    ([MOUNT], "config", Place("/etc/a", "present", real="/srv/data/a"), []),
    ([MOUNT], "config", Place("/srv/database/a", "present"), ["file-missing"]),
    ([ADDRESS], "device", Place("/dev/sdb", "present", kind="device"), ["file-missing"]),
    ([VOLUMES], "device", Place("/dev/vg/a", "present", kind="device"), []),
    ([VOLUMES], "device", Place("UUID=1", "present", "/dev/dm-1", kind="device"), []),
    ([VOLUMES], "config", Place("/etc/a", "present"), ["file-missing"]),
])  # fmt: skip
def test_a_missing_file(predecessors, key, there, found):
    here = Facts(places={key: Place(there.path, "missing")})
    assert codes(judged(predecessors, here, Facts(places={key: there}))) == found


@pytest.mark.parametrize(("predecessor", "found"), [(VOLUMES, []), (ADDRESS, ["file-missing"])])
def test_a_mount_that_only_the_reference_has_needs_a_predecessor_that_may_make_it(predecessor, found):
    here, there = (Facts(places={"config": Place("/pool/a", state)}) for state in ("missing", "present"))
    assert codes(judged([predecessor], here, there, reports=(Report(mounts=("/pool",)), Report()))) == found


@pytest.mark.parametrize(("place", "found"), [
    (Place("/usr/sbin/a", "missing"), ["program-missing"]), (Place("/usr/sbin/a", "present"), ["program-missing"]),
    (Place("/usr/sbin/a", "present", kind="program"), []), (Place("/srv/data/a", "supplied"), []),
])  # fmt: skip
def test_the_program_of_a_unit(place, found):
    assert codes(judged([MOUNT], Facts(unit_places={"ExecStart 0": place}))) == found


def test_a_missing_account_and_a_missing_secret():
    lacking = Outcome("unusable", "the secret is not on this node", lacks_secret=True)
    account, secret = judged([], Facts(unknown_accounts=("the user shop",), validation=lacking)).problems
    assert account.id == "unit-unusable:app,n2" and "n2 lacks the user shop" in account.text
    assert secret.text.endswith("is not on n2") and secret.remedy.startswith("run on n1: cibsecret sync")


def test_the_installation_has_the_ids_of_the_configuration_check():
    result = judged([], Facts(missing="gone", unit_state="masked", command_to_disable="systemctl disable a"))
    assert [x.id for x in result.problems] == [
        "agent:app,type,n2",
        "unit-unusable:app,n2",
        "enabled-at-boot:app,type,n2",
    ]


@pytest.mark.parametrize(("outcome", "control", "is_found"), [
    (FAILED, PASSED, True), (HANGS, PASSED, True), (FAILED, OTHER, False), (FAILED, None, False),
    (FAILED, IMPOSSIBLE, False), (IMPOSSIBLE, None, False), (replace(FAILED, refused_writes=1), PASSED, False),
    (replace(FAILED, names_supplied=True), PASSED, False), (replace(FAILED, lacks_command=True), FAILED, True),
    (replace(FAILED, refused_writes=1), replace(PASSED, refused_writes=1), True),
    (replace(FAILED, code=5), FAILED, True), (Outcome("unusable", "the secret is missing"), None, True),
])  # fmt: skip
def test_validate_all_is_judged_by_the_reference(outcome, control, is_found):
    result = judged([MOUNT], Facts(validation=outcome), control=control)
    assert (codes(result), bool(result.notes)) == (["validation-failed"] if is_found else [], not is_found)
    assert result.outcome == ("failed" if is_found else "unchecked")


@pytest.mark.parametrize(("there", "found"), [(PASSED, ["validation-failed"]), (FAILED, [])])
def test_validate_all_of_a_stopped_resource_is_judged_by_any_node(there, found):
    assert codes(judged([], Facts(validation=FAILED), Facts(validation=there), on=None)) == found


@pytest.mark.parametrize(("predecessors", "outcome", "control", "is_found"), [
    ([], FAILED, None, True), ([], HANGS, None, True), ([MOUNT], FAILED, PASSED, True), ([MOUNT], FAILED, OTHER, True),
    ([MOUNT], FAILED, FAILED, False), ([ADDRESS], FAILED, FAILED, False), ([MOUNT], FAILED, IMPOSSIBLE, False),
    ([ADDRESS], FAILED, IMPOSSIBLE, True), ([ADDRESS], replace(FAILED, names_supplied=True), None, False),
])  # fmt: skip
def test_a_preflight_may_fail_only_for_what_predecessors_supply(predecessors, outcome, control, is_found):
    result = judged(predecessors, Facts(preflight=outcome), Facts(preflight=PASSED), control)
    assert codes(result) == (["preflight-failed"] if is_found else [])


@pytest.mark.parametrize(("here", "passing", "control", "quoted"), [
    ({1: "test failed", 2: "unknown directive"}, {}, {1: "test failed"}, "unknown directive"),
    ({1: "test failed"}, {}, {1: "test failed"}, None),
    ({3: "cannot tune", 1: "test failed"}, {3: ""}, {1: "test failed"}, None),
])  # fmt: skip
def test_an_excused_line_of_a_preflight_hides_no_other(here, passing, control, quoted):
    outcome = replace(FAILED, reason="cannot open /srv/data/a", names_supplied=True, complaints=here)
    there = Facts(preflight=replace(PASSED, complaints=passing))
    result = judged([MOUNT], Facts(preflight=outcome), there, replace(OTHER, complaints=control))
    assert [each.text.rpartition(": ")[2] for each in result.problems] == ([quoted] if quoted else [])
    assert result.outcome == ("failed" if quoted else "unchecked")


def test_a_preflight_does_not_quote_a_line_that_it_also_prints_where_it_passes():
    outcome = replace(FAILED, reason="cannot tune", complaints={3: "cannot tune", 2: "unknown directive"})
    (problem,) = judged([], Facts(preflight=outcome), Facts(preflight=replace(PASSED, complaints={3: ""}))).problems
    assert problem.text.endswith(": unknown directive")


UNIT, WAN = "agent: 'systemd:shop'", "agent: IPaddr2, params: {ip: 198.51.100.2}"
ON_ETH1 = "agent: IPaddr2, params: {ip: 198.51.100.3, nic: eth1}"
ROUTE = "agent: 'ocf:heartbeat:Route', params: {destination: 0.0.0.0/0, gateway: 198.51.100.1}"
CARD, TUNNEL = Interface(("198.51.100.2/29",)), Interface(("198.51.100.2/29",), is_software=True)


@pytest.mark.parametrize(("predecessor", "app", "there", "here", "outcome"), [
    (UNIT, ON_ETH1, CARD, None, "failed"), (UNIT, ON_ETH1, TUNNEL, None, "unchecked"),
    (UNIT, ON_ETH1, TUNNEL, TUNNEL, "failed"), (MOUNT, ON_ETH1, TUNNEL, None, "failed"),
    (WAN, ROUTE, CARD, Interface(), "unchecked"), (ADDRESS, ROUTE, CARD, Interface(), "failed"),
])  # fmt: skip
def test_only_a_predecessor_that_can_make_a_network_excuses_its_absence(predecessor, app, there, here, outcome):
    (task,) = tasks_of(cluster_of(after(predecessor, app=app)), "app")
    answers = {
        "n1": Report({"app": Facts()}, node=NodeFacts(interfaces={"eth1": there})),
        "n2": Report({"app": Facts(validation=FAILED)}, node=NodeFacts(interfaces={"eth1": here} if here else {})),
    }
    comparison = Comparison(task, "n2", answers)
    assert comparison.result([(each, PASSED) for each in comparison.controls()]).outcome == outcome


def test_a_unit_may_need_its_own_mount_and_a_file_that_a_predecessor_writes():
    program, variables = Place("/srv/app/run", "missing"), Place("/etc/app.env", "missing")
    here = Facts(unit_places={"ExecStart 0": program, "EnvironmentFile 1": variables})
    there = Facts(unit_places={"EnvironmentFile 1": replace(variables, state="present")})
    assert codes(judged([UNIT], here, there)) == ["program-missing", "file-missing"]
    there = Facts(unit_places={"EnvironmentFile 1": replace(variables, state="present", is_from_start=True)})
    assert codes(judged([UNIT], replace(here, mount_units=("-.mount", "srv-app.mount")), there)) == []


def test_a_cloned_unit_may_start_at_boot():
    (task,) = tasks_of(cluster_of("resources: {app: {agent: 'systemd:app', clone: true}}\n", on=None), "app")
    answers = {"n2": Report({"app": Facts(command_to_disable="systemctl disable app")})}
    assert Comparison(task, "n2", answers).result([]).outcome == "ok"


def compared(here, there, key_id=""):
    facts = Facts(trees={"/e": 0})
    return judged([], facts, facts, reports=(Report(trees=(there,)), Report(trees=(here,), key_id=key_id)))


def test_the_files_that_differ_are_named():
    here = Tree({"/e": "folder", "/e/a": "1", "/e/same": "2", "/e/new": "3", "/e/m": "supplied"})
    there = Tree({"/e": "folder", "/e/a": "4", "/e/same": "2", "/e/d": "folder", "/e/d/x": "5", "/e/m": "6"})
    (problem,) = compared(here, there).problems
    assert problem.text.endswith(": /e/a differs, /e/d is missing, /e/new is extra")


def test_files_that_cannot_be_compared_are_unchecked():
    one, other = Tree({"/e": "1"}), Tree({"/e": "2"})
    assert compared(one, other, "another").outcome == compared(Tree(failure="too large"), one).outcome == "unchecked"
    assert [each.code for each in compared(one, other, "another").unchecked_items] == ["drill-keys-differ"]
