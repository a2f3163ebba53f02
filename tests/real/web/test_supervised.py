# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd in the foreground and under rmd, on one real node."""

import json
import os
import shutil
import signal
import socket
import ssl
import subprocess

import httpx
import pytest

from ha.playground import control
from tests.real.support.forked_ha import running
from tests.real.support.rmd_node import alive
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def node():
    with running(1) as playground:
        yield playground


@pytest.fixture
def enabled(node):
    """The URL of an enabled mgmtd."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    before = node.workers("n1")
    assert f"http://{address}/" in node.run("n1", "ha", "web", "enable", "--listen", address).stdout
    assert node.workers("n1") == before
    yield f"http://{address}/"
    node.run("n1", "ha", "web", "disable")


def status(node):
    return json.loads(node.run("n1", "ha", "web", "status", "--output-as", "json").stdout)


def await_other(node, pid):
    def is_back():
        text = node.run("n1", "ha", "web", "status", check=False).stdout  # fails during a reload
        return "running (pid" in text and f"(pid {pid})" not in text

    wait_for(is_back, "mgmtd is back", 60)


def serves(url):
    return httpx.get(url, trust_env=False, timeout=30).status_code == 200


def supervisorctl(node):
    return node.run("n1", "supervisorctl", "-c", f"{node.layout.root('n1').run_dir}/supervisorctl.conf", "status",
                    check=False).stdout  # fmt: skip


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_serve_ends_cleanly(node, number):
    command = ["ha", "playground", "exec", "--dir", node.layout.folder, "n1", "--", "ha", "web", "serve"]
    with subprocess.Popen(
        [*command, "--listen", "127.0.0.1:0"], env=control.environment(node.layout, "n1"), text=True,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE,
    ) as process:  # fmt: skip
        try:
            assert serves(process.stdout.readline().split()[-1])
            process.send_signal(number)
            assert "Traceback" not in process.communicate(timeout=30)[1]
            assert process.returncode == 0
        finally:
            process.kill()


def test_it_is_restarted_when_killed_and_gone_when_disabled(node, enabled):
    assert serves(enabled)
    first = status(node)["pid"]
    assert f"pid {first}," in supervisorctl(node)
    node.run("n1", "ha", "web", "enable")
    assert status(node)["pid"] == first
    os.kill(first, signal.SIGKILL)
    await_other(node, first)
    assert serves(enabled)
    second = status(node)["pid"]
    node.run("n1", "ha", "web", "disable")
    assert not alive(second)
    assert "mgmtd" not in supervisorctl(node)


def test_a_port_in_use_is_reported_and_the_old_address_restored(node, enabled):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        done = node.run("n1", "ha", "web", "enable", "--listen", f"127.0.0.1:{taken.getsockname()[1]}", check=False)
    assert done.returncode != 0
    assert "the port is in use" in done.stderr
    assert status(node)["url"] == enabled
    assert serves(enabled)


def test_enabling_again_applies_the_first_certificate(node, enabled):
    folder = node.layout.root("n1").config_dir / "mgmtd"
    node.run("n1", "ha", "web", "certificate")
    try:
        node.run("n1", "ha", "web", "enable")
        assert status(node)["url"] == enabled.replace("http:", "https:")
        trusted = ssl.create_default_context(cafile=folder / "certificate.pem")
        assert httpx.get(status(node)["url"], verify=trusted, trust_env=False).status_code == 200
    finally:
        shutil.rmtree(folder)


def test_a_crash_loop_leaves_the_node_well(node, enabled):
    settings = node.layout.root("n1").config_dir / "mgmtd.cf"
    workers, pid = node.workers("n1"), status(node)["pid"]
    with socket.create_server(("127.0.0.1", 0)) as taken:
        settings.write_text(f"listen 127.0.0.1:{taken.getsockname()[1]}\n")
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: "the port is in use" in (status(node)["cause"] or ""), "mgmtd fails to start", 60)
        assert "mgmtd" not in node.run("n1", "ha", "status", "--check").stdout
        assert "Pacemaker is running" in node.run("n1", "crmadmin", "--pacemakerd").stdout
        assert "mgmtd" not in node.run("n1", "ha", "timeline", check=False).stdout
    await_other(node, pid)
    assert node.workers("n1") == workers


def test_a_shutdown_does_not_wait_for_a_frozen_mgmtd_and_a_boot_starts_it(node, enabled):
    pid = status(node)["pid"]
    os.kill(pid, signal.SIGSTOP)
    log = node.layout.root("n1").log_dir / "rmd.log"
    earlier = log.read_text()
    node.run("n1", "rmd", "--stop")
    assert not alive(pid)
    assert "killing 'mgmtd'" not in log.read_text().removeprefix(earlier)  # after stopwaitsecs
    node.order("reboot n1")
    await_other(node, pid)
    assert serves(enabled)


def test_a_hung_mgmtd_is_replaced_and_a_reload_keeps_it(node, enabled):
    pid = status(node)["pid"]
    os.kill(pid, signal.SIGSTOP)
    await_other(node, pid)
    pid = status(node)["pid"]
    node.run("n1", "rmd", "--reload")
    await_other(node, pid)
    assert serves(enabled)
