# SPDX-License-Identifier: GPL-2.0-or-later
"""Health checks of node n1 while it is stopped, partitioned, frozen, or loses its workers."""

import os
import shutil
import signal
import socket
from pathlib import Path

import pytest

from tests.real.failover.test_haresources import pair  # noqa: F401 (a fixture)
from tests.real.support.mgmtd_server import serving
from tests.real.support.rmd_node import alive
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

PRIMARY = "/health/resources/db?role=promoted"
CONFIGURATION = """<configuration><resources>
  <clone id="db-clone"><meta_attributes id="m"><nvpair id="m-p" name="promotable" value="true"/></meta_attributes>
    <primitive id="db" class="ocf" provider="test" type="role-file">
      <instance_attributes id="i"><nvpair id="i-s" name="state" value="{folder}"/></instance_attributes>
    </primitive></clone>
  <group id="web">{group}</group>{mail}
</resources><constraints>
  <rsc_location id="web-n1" rsc="web" node="n1" score="100"/>
  <rsc_location id="mail-n2" rsc="mail" node="n2" score="100"/>
</constraints></configuration>"""


@pytest.fixture(scope="module")
def n1(cluster):
    """A client of the mgmtd of n1, which is the primary. Without fencing, n1 lives on when the others give it up."""
    for node in cluster.layout.nodes:
        agent = Path(__file__).parents[1] / "support" / "agents" / "role-file"
        shutil.copy(agent, cluster.layout.root(node).path("/usr/lib/ocf/resource.d/test"))
    set_option(cluster, "stonith-enabled", "false")
    set_option(cluster, "takeover-grace", "0")
    set_score(cluster, "n1", 100)
    set_score(cluster, "n2", 50)
    group = cluster.recorder("vip") + cluster.recorder("site", stop_delay=1.5)
    cluster.load(CONFIGURATION.format(folder=cluster.folder, group=group, mail=cluster.recorder("mail")))
    with serving(cluster.folder / "n1.log", "--root", cluster.folder / "p/n1") as server, server.client() as client:
        yield client
    assert "Traceback" not in server.log.read_text()


@pytest.fixture(autouse=True)
def _n1_is_primary(request):
    if "n1" in request.fixturenames:
        request.getfixturevalue("cluster").settle()
        await_status(request.getfixturevalue("n1"), PRIMARY, 200)


def set_option(cluster, name, value):
    cluster.run("n2", "crm_attribute", "--name", name, "--update", value)


def set_score(cluster, node, score):
    cluster.run("n2", "crm_attribute", "--node", node, "--name", "master-db", "--update", str(score))


def role(cluster, node):
    path = cluster.folder / f"{node}-db.role"
    return path.read_text().strip() if path.exists() else "stopped"


def await_status(client, path, status, cause=""):
    def is_there():
        answer = client.get(path)
        return answer.status_code == status and cause in answer.text

    wait_for(is_there, f"{path} answers {status} {cause}", 40)


@pytest.mark.parametrize(
    ("path", "status", "cause"),
    [
        ("", 200, ""),
        ("/resources/web", 200, ""),
        ("/resources/site", 200, ""),
        ("/resources/db-clone?role=promoted", 200, ""),
        ("/resources/web?role=promoted", 503, "web is not promoted"),
        ("/resources/mail", 503, "mail is not running on this node"),
        ("/resources/mial", 404, "did you mean 'mail'?"),
        ("/resources/db?role=boss", 400, "invalid role"),
    ],
)
def test_each_kind_of_resource_is_checked(n1, path, status, cause):
    await_status(n1, f"/health{path}", status, cause)


@pytest.mark.parametrize("method", ["GET", "HEAD", "OPTIONS"])
@pytest.mark.parametrize(("resource", "status"), [("db", b"200"), ("mail", b"503")])
def test_a_load_balancer_needs_no_host_header(n1, method, resource, status):
    def answer():
        with socket.create_connection(("127.0.0.1", n1.base_url.port), 20) as link:
            link.sendall(f"{method} /health/resources/{resource} HTTP/1.0\r\n\r\n".encode())
            return link.makefile("rb").readline().split()[1]

    wait_for(lambda: answer() == status, f"{method} is answered with {status}")


def test_a_resource_gets_no_requests_once_its_stop_has_begun(cluster, n1):
    await_status(n1, "/health/resources/site", 200)
    cluster.run("n2", "crm_resource", "-r", "site", "--meta", "-p", "target-role", "-v", "Stopped")
    await_status(n1, "/health/resources/web", 503, "site is stopping")
    cluster.run("n2", "crm_resource", "-r", "site", "--meta", "-d", "target-role")
    await_status(n1, "/health/resources/web", 200)


@pytest.mark.parametrize("worker", ["crmd", "cib"])
def test_a_frozen_worker_is_named(cluster, n1, worker):
    """The worker can be replaced 600 ms later, before a late check has timed out. Its successor is then frozen."""
    frozen = None

    def is_named():
        nonlocal frozen
        if not (frozen and alive(frozen)):
            frozen = wait_for(lambda: cluster.pid_of("n1", worker), f"{worker} runs")
            os.kill(frozen, signal.SIGSTOP)
        answer = n1.get(PRIMARY)
        return answer.status_code == 503 and f"{worker} on this node does not answer" in answer.text

    wait_for(is_named, f"the frozen {worker} is named", 40)


def test_a_partitioned_primary_that_keeps_its_role_gets_503(cluster, n1):
    set_option(cluster, "no-quorum-policy", "freeze")
    cluster.settle()
    cluster.order("cut n1 n2")
    cluster.order("cut n1 n3")
    await_status(n1, PRIMARY, 503, "no quorum")
    assert role(cluster, "n1") == "promoted"
    assert n1.get("/health").status_code == 503
    cluster.order("heal")
    cluster.settle()
    set_option(cluster, "no-quorum-policy", "stop")


def test_a_thawed_primary_never_gets_200(cluster, n1):
    cluster.order("freeze n1")
    await_status(n1, PRIMARY, 503, "does not answer")
    wait_for(lambda: role(cluster, "n2") == "promoted", "n2 is promoted", 40)
    set_score(cluster, "n1", 1)
    assert role(cluster, "n1") == "promoted"
    cluster.order("thaw n1")

    def is_demoted():
        assert n1.get(PRIMARY).status_code == 503
        return role(cluster, "n1") == "unpromoted"

    wait_for(is_demoted, "n1 is demoted", 40)
    set_score(cluster, "n1", 100)


@pytest.mark.usefixtures("restored")
def test_a_node_whose_workers_are_gone_gets_503_although_its_cib_remains(cluster, n1):
    cluster.order("freeze n1")
    for pid in cluster.order("pids n1").split():
        os.kill(int(pid), signal.SIGKILL)
    await_status(n1, PRIMARY, 503, "not running on this node")
    assert Path("/dev/shm" + cluster.layout.root("n1").shared_memory("cib")).exists()


def test_haresources_groups_are_checked(pair, tmp_path_factory):  # noqa: F811
    pair.runs(alpha="alpha", beta="beta")
    log = tmp_path_factory.mktemp("log") / "mgmtd.log"
    with serving(log, "--root", pair.nodes["alpha"].root.prefix) as server, server.client() as client:
        await_status(client, f"/health/resources/Flag::{pair.place}::alpha1", 200)
        await_status(client, f"/health/resources/Flag::{pair.place}::beta1", 503, "stopped on this node")
