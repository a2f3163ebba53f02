# SPDX-License-Identifier: GPL-2.0-or-later
"""The id of a problem tells it from all others, and is the same on every node and at every time."""

import json
import shlex

from ha.client import check
from ha.client.check import last_result
from ha.client.problems import distinct, error, numbered, told_apart, warning
from ha.client.status.from_cib import status_of
from ha.pe.view import view_of
from ha.root import Root
from ha.sim.verdicts import Verdicts
from tests.sim.recovering import SERVICE, dc_of, running_cluster
from tests.unit.pe.small_cib import cib, operation, primitive


def test_an_id_is_one_short_word_and_differs_with_the_subjects():
    lists = (
        [],
        ["a", "b"],
        ["a,b"],
        ["a b"],
        ["a=20b"],
        ["a/b"],
        ["a+b"],
        ["it's"],
        ["\udcff"],
        ["x" * 200],
        ["x" * 201],
    )
    ids = [error("some-code", subjects, "text").id for subjects in lists]
    assert ids[:2] == ["some-code", "some-code:a,b"] and len(set(ids)) == len(ids)
    assert all(shlex.quote(id) == id and len(id) < 120 and not {"/", "%"} & set(id) for id in ids)


def test_the_problems_of_one_report_are_numbered():
    found = numbered(error("no-node-left", ["a"], text) for text in ("one", "two", "one"))
    assert [(each.id, each.text) for each in found] == [("no-node-left:a", "one"), ("no-node-left:a,2", "two")]


def mistake_ids(*texts):
    return [each.id for each in told_apart(told_apart(warning("file-warning", ["n1"], text) for text in texts))]


def test_a_mistake_keeps_its_id_when_an_earlier_one_in_its_file_is_corrected():
    first, second, same = mistake_ids("ha.cf:3: udpport 1", "ha.cf:4: udpport 2", "ha.cf:5: udpport 2")
    assert len({first, second, same}) == 3 and mistake_ids("ha.cf:3: udpport 2") == [second]


def test_a_list_of_nodes_is_among_the_subjects_but_not_in_the_id():
    one, two = (warning("failed-too-often", ["web"], "text", among=nodes) for nodes in (["n2"], ["n2", "n1"]))
    assert (one.id, two.id, two.subjects) == ("failed-too-often:web", "failed-too-often:web", ("web", "n1", "n2"))


def test_a_warning_never_hides_an_error_with_its_id():
    mild, grave, later = (make("sbd", ["n1"], text) for make, text in ((warning, "a"), (error, "b"), (error, "c")))
    assert distinct([mild, grave, later]) == distinct([grave, mild]) == [grave]


def test_two_failures_of_one_operation_are_one_problem_with_both_reasons():
    failures = (operation("web", "monitor", "n1", interval_ms=n * 1000, call=n, rc=rc) for n, rc in ((2, 1), (3, 7)))
    history = [{"n1": {"web": operation("web", "start", "n1", call=1) + "".join(failures)}}]
    problems = status_of(view_of(cib(resources=primitive("web"), history=history), 10)).problems
    (found,) = (each for each in problems if each.code == "operation-failed")
    assert (found.id, found.subjects) == ("operation-failed:web,monitor", ("web", "monitor", "n1"))
    assert found.text == "monitor of web failed on n1: error; and on n1: not running"


def test_a_degraded_result_is_a_warning_until_the_monitor_succeeds_or_the_resource_restarts():
    def warnings(monitor_rc, start_call):
        reason = 'exit-reason="no WAL"'
        entries = (
            operation("web", "start", "n1", call=start_call),
            operation("web", "monitor", "n1", interval_ms=1000, call=2, rc=190, name="web_last_failure_0", more=reason),
            operation("web", "monitor", "n1", interval_ms=1000, call=2, rc=monitor_rc, more=reason),
        )
        cluster = view_of(cib(resources=primitive("web"), history=[{"n1": {"web": "".join(entries)}}]), 10)
        return [
            each.text
            for each in status_of(cluster).problems
            if each.subjects[:2] in (("web", "n1"), ("web", "monitor"))
        ]

    assert warnings(190, start_call=1) == ["web is degraded on n1: no WAL"]
    assert warnings(0, start_call=1) == warnings(190, start_call=3) == []


def test_a_degraded_start_ends_with_the_first_monitor_that_succeeds():
    start = operation("web", "start", "n1", rc=190, more='exit-reason="unavailable: warming up"')
    success = operation("web", "monitor", "n1", interval_ms=1000, call=2)
    for monitor, codes in (("", ["resource-unavailable"]), (success, [])):
        cluster = view_of(cib(resources=primitive("web"), history=[{"n1": {"web": start + monitor}}]), 10)
        assert [each.code for each in status_of(cluster).problems if "web" in each.subjects] == codes


def test_all_nodes_give_a_problem_the_same_id_while_it_lasts():
    cluster, home = running_cluster(4, fencing=False)
    ailing = next(name for name in cluster.world.nodes if name not in (home, dc_of(cluster)))
    cluster.power_off(home)
    cluster.fill_disk(ailing, full=True)
    seen = set()
    for _ in range(2):
        cluster.world.run_for(6_000)
        for node in cluster.powered():
            seen.add(frozenset(each.id for each in Verdicts(cluster.world).status_on(node).problems))
    (ids,) = seen
    assert {f"recovery-delayed:{home}", f"resource-not-running:{SERVICE}", "no-fencing"} <= ids
    assert any(id.startswith(f"disk-unwritable:{ailing},") for id in ids)


def test_the_stored_check_is_read_from_release_0_3_and_keeps_its_fields(tmp_path):
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    file, node = root.run_dir / "last-check.json", root.node_name()
    texts = [("tie-breaker", "the tie-breaker is unsafe and grants no quorum"), ("", "a"), ("worker", "b"), ("", "c")]
    findings = [{"weight": "error", "what": what, "remedy": "r", "code": code} for code, what in texts]
    file.write_text(json.dumps({"checked_at": 7, "stamp": last_result.files_stamp(root), "findings": findings}))
    found = last_result.load(root)
    ids = [each.id for each in found]
    assert [each.code for each in found] == ["tie-breaker", "link-invalid", "worker", "link-invalid"]
    assert ids[0] == f"tie-breaker:{node},unsafe" and len(set(ids)) == 4 and isinstance(found[1], check.Finding)
    assert (found[1].weight, found[1].what, found[1].remedy, found[1].checked_at) == ("error", "a", "r", 7)

    last_result.store(root, last_result.files_stamp(root), found)
    assert findings[0].items() <= json.loads(file.read_text())["findings"][0].items()
    assert [each.id for each in last_result.load(root)] == ids
