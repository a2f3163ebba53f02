# SPDX-License-Identifier: GPL-2.0-or-later
"""The routes that change a real cluster: verbs, plans and the configuration."""

import contextlib
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

import pytest

from ha.client.tokens import Role, create_token
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.heavy, pytest.mark.usefixtures("restored")]

PASSWORD = "correct-horse"
CONFIGURATION = f"""\
resources:
  web: {{agent: Dummy, monitor: 1s}}
  mail: {{agent: Dummy, meta: {{api_token: {PASSWORD}}}}}
constraints:
  - location: {{resource: web, node: n1, score: 50}}
"""


@pytest.fixture(scope="module")
def token(cluster):
    return create_token(cluster.layout.root("n1"), "alice", Role.ADMIN)


@pytest.fixture(scope="module")
def api(mgmtd, token):
    with mgmtd.client(token) as client:
        wait_for(lambda: client.get("/v1/status").status_code == 200, "the token")
        assert answer(put(client, CONFIGURATION))["outcome"] == "done"
        yield client


def answer(response, status=200):
    assert response.status_code == status, response.text
    assert PASSWORD not in response.text
    return response.json()


def put(api, text, etag="*", **params):
    return api.put("/v1/config", content=text, headers={"If-Match": etag}, params=params)


def stored(cluster):
    return cluster.run("n2", "cibadmin", "--query", "--scope", "configuration").stdout


def test_a_move_is_planned_then_made_once_and_attributed(api, cluster):
    before = stored(cluster)
    plan = api.post("/v1/resources/web/move?dry_run=true", json={"node": "n3", "for": "1h"})
    assert ("start", "web", "n3") in [(s["operation"], s["resource"], s["node"]) for s in answer(plan)["steps"]]
    assert stored(cluster) == before

    approved = {"If-Match": plan.headers["ETag"]}
    moved = answer(api.post("/v1/resources/web/move", json={"node": "n3"}, headers=approved))
    assert moved["outcome"] == "done"
    assert {"resource": "web", "before": ["n1"], "after": ["n3"]} in moved["placements"]
    assert any("cli-prefer-web stays" in each for each in moved["notes"]), "web prefers n1"
    assert "token alice" in cluster.run("n2", "ha", "config", "history").stdout
    assert answer(api.post("/v1/resources/web/clear", headers=approved), 412)["error"] == "stale"
    assert answer(api.post("/v1/resources/web/clear"))["differences"][0]["action"] == "delete"


def test_a_move_that_outlasts_its_request_still_removes_its_constraint(api, cluster):
    cluster.add_recorder("slow", stop_delay=3)
    cluster.run("n1", "ha", "resource", "set", "slow", "--meta", "resource-stickiness=1")
    home, other = cluster.where("slow")[0], next(node for node in ("n2", "n3") if node not in cluster.where("slow"))
    assert answer(api.post("/v1/resources/slow/move?timeout=1", json={"node": other}), 202)["outcome"] == "pending"
    wait_for(lambda: "cli-prefer-slow" not in stored(cluster), "the end of the move")
    assert cluster.where("slow") == [other]
    answer(api.post("/v1/resources/slow/move", json={"node": home, "pin": True}))
    assert "cli-prefer-slow" in stored(cluster)


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("POST", "/v1/nodes/n1/standby", None),
        ("POST", "/v1/resources/web/ban", {"node": "n1"}),
        ("POST", "/v1/forms/new/location", {"values": {"rsc": "mail", "node": "n1", "score": "-INFINITY"}}),
        ("PATCH", "/v1/config", {"constraints": [{"location": {"resource": "web", "node": "n1", "score": -100}}]}),
    ],
)  # fmt: skip
def test_an_outage_is_refused_unless_it_is_forced(api, cluster, method, path, body):
    cluster.run("n1", "ha", "node", "standby", "n2", "n3")
    cluster.settle()
    before = stored(cluster)
    planned = answer(api.request(method, f"{path}?dry_run=true", json=body))["refusals"]
    refused = answer(api.request(method, path, json=body), 409)
    assert (refused["error"], refused["refusals"], stored(cluster)) == ("refused", planned, before)
    assert {each["code"] for each in planned} == {"service-down"}
    assert "force=true" in refused["cause"]
    forced = answer(api.request(method, f"{path}?force=true", json=body))
    assert {"resource": planned[0]["subjects"][0], "before": ["n1"], "after": []} in forced["placements"]
    cluster.run("n1", "ha", "node", "online", "n1", "n2", "n3")


def test_concurrent_changes_all_take_effect(api, cluster):
    paths = ["/v1/resources/web/stop", "/v1/nodes/N2/standby", "/v1/nodes/n3/maintenance?wait=false"]
    with ThreadPoolExecutor() as threads:
        assert [each.status_code for each in threads.map(api.post, paths)] == [200, 200, 202]
    status = json.loads(cluster.run("n1", "ha", "status", "--output-as", "json").stdout)
    assert [node["state"] for node in status["nodes"]] == ["online", "standby", "maintenance"]
    assert "not running" in answer(api.post("/v1/resources/web/restart"), 409)["cause"]

    answer(api.post("/v1/nodes/n2/online"))
    answer(api.post("/v1/nodes/n3/maintenance", json={"on": False}))
    assert {"resource": "web", "before": [], "after": ["n1"]} in answer(api.post("/v1/resources/web/start"))[
        "placements"
    ]


def test_a_failure_and_its_cleanup_leave_the_etag(api, cluster):
    etag = api.get("/v1/config").headers["ETag"]
    cluster.run("n1", "crm_resource", "--force-stop", "-r", "web")
    wait_for(lambda: "fail-count-web" in cluster.run("n1", "cibadmin", "--query").stdout, "the failure")
    cluster.run("n1", "crm_resource", "--wait")
    assert "web on n1" in answer(api.post("/v1/resources/web/cleanup?dry_run=true"))["notes"][1]
    cleaned = api.post("/v1/resources/web/cleanup")
    assert answer(cleaned)["outcome"] == "done"
    assert "fail-count-web" not in cluster.run("n1", "cibadmin", "--query").stdout
    assert cleaned.headers["ETag"] == etag


@pytest.mark.parametrize(
    ("path", "body", "status", "cause"),
    [
        ("resources/wbe/stop", None, 404, "web"),
        ("resources/web/stop?dryrun=true", None, 400, "dry_run"),
        ("resources/web/stop?dry_run=true&dry_run=false", None, 400, "twice"),
        ("resources/web/stop?dry_run", None, 400, "dry_run"),
        ("resources/web/stop", {"node": "n1"}, 400, "node"),
        ("resources/web/move", {"node": ""}, 400, "node"),
        ("resources/web/move", {"node": "n2", "for": "soon"}, 400, "soon"),
    ],
)
def test_a_bad_request_changes_nothing(api, cluster, path, body, status, cause):
    before = stored(cluster)
    assert cause in answer(api.post(f"/v1/{path}", json=body), status)["cause"]
    assert stored(cluster) == before


def test_the_configuration_is_edited_through_its_masks(api, cluster):
    shown = api.get("/v1/config")
    etag = shown.headers["ETag"]
    assert "******" in shown.text
    assert PASSWORD not in shown.text
    assert not answer(api.post("/v1/plan", content=shown.text))["changed"]

    edited = shown.text.replace("score: 50", "score: 60")
    assert answer(api.put("/v1/config", content=edited), 428)["error"] == "precondition-required"
    written = put(api, edited, etag)
    assert [each["details"] for each in answer(written)["differences"]] == [["score: 50 -> 60"]]
    assert written.headers["ETag"] != etag
    assert PASSWORD in stored(cluster)
    answer(put(api, shown.text, etag), 412)
    assert 'score="60"' in stored(cluster)

    entry = "resources: {extra: {agent: Dummy}}"
    for response in (api.post("/v1/plan?merge=true", content=entry), api.patch("/v1/config", content=entry)):
        assert [(each["action"], each["name"]) for each in answer(response)["differences"]] == [("add", "extra")]
    assert PASSWORD in stored(cluster) and 'id="extra"' in stored(cluster)


def test_a_node_is_fenced_in_the_tokens_name_and_confirmed_only_once_it_is_lost(api, cluster):
    refused = api.post("/v1/nodes/n2/confirm?dry_run=true")
    assert refused.is_client_error and "n2 is a member" in refused.text
    assert answer(api.post("/v1/nodes/n2/fence", json={"action": "off"}))["outcome"] == "done"
    assert cluster.order("status n2") == "off"
    assert "token alice" in cluster.run("n1", "ha", "fencing", "history", "--output-as", "json").stdout
    wait_for(lambda: "n2" not in cluster.run("n1", "crm_node", "--partition").stdout, "n2 has left the membership")
    assert "run twice" in str(answer(api.post("/v1/nodes/n2/confirm?dry_run=true")))


def test_a_mistake_names_its_line_and_key(api):
    text = "resources:\n  web:\n    agent: Dummy\n    monitor: often\n"
    assert ":4: resources.web.monitor: " in answer(api.post("/v1/plan", content=text), 422)["cause"]


def recorded(cluster, action):
    return [each.action for each in cluster.events()].count(action)


def test_a_restart_fails_if_a_stop_overtakes_it(api, cluster):
    cluster.add_recorder("slow", stop_delay=3)
    cluster.run("n1", "crm_resource", "--wait")
    stops = recorded(cluster, "stop")
    with ThreadPoolExecutor() as threads:
        restart = threads.submit(api.post, "/v1/resources/slow/restart")
        wait_for(lambda: recorded(cluster, "stop") > stops, "the stop begins")
        cluster.run("n1", "ha", "resource", "stop", "slow")
        change = answer(restart.result())
    assert change["outcome"] == "failed" and "disabled during the restart" in change["failures"][0]


def test_a_restart_outlives_mgmtd_and_a_deletion_its_request(api, cluster, token):
    cluster.add_recorder("slow", stop_delay=2)
    cluster.run("n1", "crm_resource", "--wait")
    starts = recorded(cluster, "started")
    with serving(cluster.folder / "second.log", "--playground", cluster.layout.folder) as second:
        with second.client(token) as client:
            assert answer(client.post("/v1/resources/slow/restart?timeout=1"), 202)["outcome"] == "pending"
        os.kill(second.process.pid, signal.SIGKILL)
    wait_for(lambda: recorded(cluster, "started") == starts + 1, "the end of the restart")
    cluster.settle()
    assert "Stopped" not in stored(cluster) and cluster.where("slow")

    assert answer(put(api, CONFIGURATION, timeout=1), 202)["outcome"] == "pending"
    wait_for(lambda: '"slow"' not in stored(cluster), "the deletion")
    assert not cluster.where("slow")


def test_one_rehearsal_runs_at_a_time_and_ends_with_its_client(api, mgmtd, token):
    def jobs():
        return Path(f"/proc/{mgmtd.process.pid}/task/{mgmtd.process.pid}/children").read_text().split()

    wait_for(lambda: not jobs(), "the end of earlier jobs")
    large = "constraints: []\nresources:\n" + "".join(f"  r{number}: {{agent: Dummy}}\n" for number in range(150))
    with contextlib.closing(HTTPConnection("127.0.0.1", mgmtd.port)) as first:
        first.request("POST", "/v1/rehearse", large, {"Authorization": f"Bearer {token}"})
        wait_for(lambda: (api.get("/v1/rehearse").json()["running"] or {}).get("total"), "progress", 60)
        (job,) = jobs()
        assert "alice" in answer(api.post("/v1/rehearse"), 409)["cause"]
    wait_for(lambda: not Path(f"/proc/{job}").exists(), "the end of the rehearsal")
    assert api.get("/v1/rehearse").json() == {"running": None, "last": None}

    text = api.get("/v1/config").text + "expect: [{lose: any-node, running: [web]}]\n"
    report = answer(api.post("/v1/rehearse?lose=2", content=text))
    assert [each["passed"] for each in report["expectations"]] == [True]
    assert max(len(case["nodes"]) for case in report["cases"]) == 2
    assert api.get("/v1/rehearse").json()["last"]["result"] == report
