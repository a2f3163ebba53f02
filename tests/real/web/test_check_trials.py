# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands and the API try a new check on a real cluster before they write it. `web` runs on n2."""

import json
import os
import pty
import socket
import subprocess

import pytest

from ha.client.tokens import Role, create_token
from ha.playground import control
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

TOKEN = "Kx7Qm2Vb9Lr4Tn8Wd3Hs"


def configuration(check):
    return f"""\
resources: {{web: {{agent: Dummy, monitor: 1h, check: {check}}}}}
constraints: [location: {{resource: web, node: n2, score: 50}}]
"""


@pytest.fixture(scope="module")
def file(cluster):
    (path := cluster.folder / "web.yaml").write_text(configuration("null"))
    cluster.run("n1", "ha", "apply", "--yes", path)
    return path


def install(cluster, node, text, mode=0o755):
    path = cluster.layout.root(node).config_dir / "check.d" / "ready"
    path.parent.mkdir(0o755, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def has_check(cluster):
    return "check-" in cluster.run("n1", "cibadmin", "--query", "--scope", "resources").stdout


def test_a_command_runs_only_where_the_resource_does_and_a_person_is_asked(cluster, file):
    ran = cluster.folder / "ran"
    install(cluster, "n1", "#!/bin/sh\r\n")
    install(cluster, "n2", f"#!/bin/sh\necho $OCF_RESOURCE_INSTANCE >>{ran}; echo not ready; exit 3\n")
    install(cluster, "n3", f"#!/bin/sh\necho n3 >>{ran}\n")
    file.write_text(configuration("{command: ready}"))
    plan = json.loads(cluster.run("n1", "ha", "plan", "--file", file, "--output-as", "json").stdout)
    standby, active = sorted(plan["failed_checks"])
    assert "cannot run on n1" in standby and "CRLF" in standby and "fails on n2: exit code 3: not ready" in active
    assert standby in plan["warnings"] and ran.read_text() == "web\n"
    assert "fails on n2" in cluster.run("n3", "ha", "apply", "--yes", file, check=False).stderr

    install(cluster, "n2", "#!/bin/sh\n")  # the check on n1 still cannot run, but that stops nothing
    for command in (["resource", "set", "web", "--meta", "check-command=ready"], ["apply", file]):
        ours, theirs = pty.openpty()
        with open(ours, "r+b", buffering=0) as keyboard, open(theirs, "r+b", buffering=0) as terminal:
            keyboard.write(b"n\n")
            environment = control.environment(cluster.layout, "n3")
            subprocess.run(["ha", *command], env=environment, stdin=terminal, stderr=terminal, timeout=120, check=False)
            assert b"This sets a check that does not pass" in os.read(ours, 65536)
    assert not has_check(cluster)
    assert "fail-count" not in cluster.run("n1", "cibadmin", "--query", "--scope", "status").stdout


def test_a_forced_change_is_made_and_no_token_is_shown(cluster, file):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://{TOKEN}a:{TOKEN}b@127.0.0.1:{closed.getsockname()[1]}/health/{TOKEN}c?key={TOKEN}d"
        done = cluster.run("n1", "ha", "resource", "set", "web", "--meta", f"check-http={url}", "--force")
        assert "/****** fails on n2: Connection refused" in done.stderr and has_check(cluster)

        def logs():
            files = cluster.layout.root("n2").log_dir.rglob("*")
            return "".join(each.read_text(errors="replace") for each in files if each.is_file())

        wait_for(lambda: "failed (1 of 3)" in logs(), "the log has the failed check")
    assert TOKEN not in done.stdout + done.stderr + logs()
    cluster.run("n1", "ha", "resource", "set", "web", "--unset-meta", "check-http")


def test_only_a_token_that_may_write_a_check_can_have_it_tried(cluster, mgmtd, file):
    ran = cluster.folder / "ran by the API"
    install(cluster, "n2", f"#!/bin/sh\ntouch '{ran}'; exit 1\n")
    for role, status in ((Role.OPERATOR, 403), (Role.ADMIN, 200)):
        with mgmtd.client(create_token(cluster.layout.root("n1"), f"trial-{role}", role)) as api:
            wait_for(lambda: api.get("/v1/status").status_code == 200, "the token")
            response = api.put("/v1/config?dry_run=true", content=configuration("{command: ready}"))
        assert (response.status_code, ran.exists()) == (status, role is Role.ADMIN)
    assert any("fails on n2: exit code 1" in each for each in response.json()["failed_checks"])


def test_a_plan_tries_a_url_with_a_secret_and_does_not_confirm_a_guess_of_it(cluster, mgmtd, file):
    with socket.socket() as closed, mgmtd.client(create_token(cluster.layout.root("n1"), "url", Role.ADMIN)) as api:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/health?key="
        wait_for(lambda: api.get("/v1/status").status_code == 200, "the token")
        cluster.run("n1", "ha", "resource", "set", "web", "--meta", f"check-http={url}{TOKEN}", "--force")
        right, wrong = (
            api.post("/v1/resources/web/edit?dry_run=true", json={"values": {"meta.check-http": url + guess}})
            for guess in (TOKEN, TOKEN[::-1])
        )
    cluster.run("n1", "ha", "resource", "set", "web", "--unset-meta", "check-http")
    (failure,) = right.json()["failed_checks"]
    assert "fails on n2: Connection refused" in failure and TOKEN not in right.text
    assert right.json()["refusals"]
    assert all(wrong.json()[key] == right.json()[key] for key in ("warnings", "refusals"))


def test_parameters_that_the_agent_rejects_are_reported_like_a_failed_check(cluster, mgmtd, file):
    file.write_text(configuration("null, params: {op_sleep: long}"))
    for command in (["resource", "set", "web", "op_sleep=long"], ["apply", file]):
        done = cluster.run("n3", "ha", *command, "--yes", check=False)
        assert done.returncode == 107 and "rejects the new parameters" in done.stderr
    with mgmtd.client(create_token(cluster.layout.root("n1"), "parameters", Role.ADMIN)) as api:
        wait_for(lambda: api.get("/v1/status").status_code == 200, "the token")
        (failure,) = api.put("/v1/config?dry_run=true", content=file.read_text()).json()["failed_checks"]
        refused = api.patch("/v1/config", content=file.read_text())
    assert (refused.status_code, refused.json()["refusals"][0]["code"]) == (409, "parameters-rejected")
    assert "rejects the new parameters on n2: op_sleep must be a number" in failure
    assert "op_sleep" not in cluster.run("n1", "cibadmin", "--query", "--scope", "resources").stdout
    assert not cluster.run("n1", "ha", "resource", "set", "web", "op_sleep=0", "--dry-run").stderr
