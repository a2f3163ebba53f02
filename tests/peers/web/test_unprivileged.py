# SPDX-License-Identifier: GPL-2.0-or-later
"""A node on the machine's own root, with its real users: mgmtd serves everything without being root.

The node lives in namespaces of its own, with overlays on what it changes. `python -m` of this file runs there.
"""

import contextlib
import json
import pwd
import subprocess
from pathlib import Path

import httpx

from ha.ipc.credentials import CLUSTER_USER
from tests.real.support.real_root import run_on_real_root
from tests.real.support.waiting import wait_for

CONFIGURATION = """
fencing:
  devices:
    power: {agent: fence_dummy, params: {pcmk_host_list: solo, status_file: /run/power}}
resources:
  app: {agent: Dummy, monitor: 1s}
"""


def test_all_main_routes_work_as_the_cluster_user(tmp_path):
    run_on_real_root(__name__, tmp_path)


def ha(*arguments):
    return subprocess.run(["ha", *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout


def printed(*arguments):
    return json.loads(ha(*arguments, "--output-as", "json"))


def assert_unprivileged(pid):
    user = pwd.getpwnam(CLUSTER_USER)
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    assert set(fields["Uid"].split()) == {str(user.pw_uid)}
    assert set(fields["Gid"].split()) == {str(user.pw_gid)}
    assert "0" not in fields["Groups"].split()
    assert int(fields["CapPrm"], 16) == 0


def start_node_with_an_incident():
    Path("/run/cluster.yaml").write_text(CONFIGURATION)
    ha(
        "cluster",
        "init",
        "own",
        "--profile=default",
        "--node=solo=127.0.0.1",
        "--self=solo",
        "--cib",
        "/run/cluster.yaml",
    )
    subprocess.run(["rmd"], check=True)
    ha("cluster", "start")
    subprocess.run(["crm_resource", "--fail", "--resource", "app", "--node", "solo"], check=True)
    subprocess.run(["crm_resource", "--wait"], check=True)
    subprocess.run(["ha", "fencing", "drill"], check=False)  # any result will do


def exercise(client):
    def ask(method, path, **options):
        answer = client.request(method, path, **options)
        assert answer.is_success, f"{method} {path}: {answer.status_code} {answer.text}"
        return answer

    wait_for(lambda: client.get("/health/resources/app").is_success, "mgmtd sees the resource")
    wait_for(lambda: client.get("/health").is_success, "the node is healthy")
    for path in ("/", "/openapi.json", "/v1/links", "/v1/resources/app/explain"):
        ask("GET", path)
    assert ask("GET", "/v1/status").json()["problems"] == printed("status")["problems"]
    assert "app" in ask("GET", "/v1/timeline").text
    assert [drill["device"] for drill in ask("GET", "/v1/fencing").json()["drills"]] == ["power"]
    families = [{line for line in text.splitlines() if line.startswith("# TYPE")}
                for text in (ask("GET", "/metrics").text, ha("metrics"))]  # fmt: skip
    assert len(families[0]) >= len(families[1])
    ask("POST", "/v1/rehearse")
    for path in ("resources/app/cleanup", "resources/app/restart", "nodes/solo/standby", "nodes/solo/online"):
        ask("POST", f"/v1/{path}")
    exported = ask("GET", "/v1/config")
    changed = exported.text.replace("resources:\n", "resources:\n  other: {agent: Dummy}\n")
    assert "other" in ask("POST", "/v1/plan", content=changed).text
    ask("PUT", "/v1/config", content=changed, headers={"If-Match": exported.headers["ETag"]})
    assert "other" in ha("config", "export")
    wait_for(lambda: "tester" in ha("log", "show"), "the changes are logged with the token's name")
    assert "tester" in ask("GET", "/v1/log?module=mgmtd").text
    assert "token tester" in ask("GET", "/v1/config/history").text
    assert ask("GET", "/v1/nodes/solo/details").json()["unknown"] == []


def main():
    start_node_with_an_incident()
    headers = {"Authorization": "Bearer " + ha("web", "token", "create", "tester", "--role", "admin").strip()}
    ha("web", "enable")
    service = printed("web", "status")
    assert_unprivileged(service["pid"])
    with httpx.Client(base_url=service["url"], headers=headers, timeout=60) as client:
        exercise(client)
    with contextlib.ExitStack() as stack:
        served = subprocess.Popen(["ha", "web", "serve", "--listen", "127.0.0.1:80"], stdout=subprocess.PIPE, text=True)
        stack.callback(served.kill)
        url = served.stdout.readline().split()[-1]
        assert httpx.get(f"{url}v1/status", headers=headers, timeout=60).is_success
        assert_unprivileged(served.pid)


if __name__ == "__main__":
    main()
