# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd's TLS adapter against Debian's pacemaker-remoted."""

import pytest

from ha.remote.io.key import key_path
from ha.remote.model.channel import Opened, Read
from ha.root import Root
from tests.lab import remoted
from tests.lab.hosts import Lab
from tests.real.support.psk_server import Driver
from tests.real.support.remote_lab import skip_without_remoted


@pytest.fixture
def host():
    skip_without_remoted()
    with Lab(0, remotes=1) as lab, lab["r1"].network():
        remoted.install(lab["r1"])
        yield lab["r1"]


@pytest.fixture
def driver(short_path):
    root = Root(str(short_path))
    key_path(root).parent.mkdir(parents=True)
    key_path(root).write_bytes(remoted.KEY)
    driver = Driver(root)
    yield driver
    driver.close()


@pytest.mark.parametrize("priorities", ["NORMAL", "NORMAL:+ECDHE-PSK", "NORMAL:-VERS-TLS1.3"])
def test_only_the_whole_key_opens_a_channel(host, driver, priorities):
    remoted.start(host, env={"PCMK_tls_priorities": priorities})
    assert driver.open(remoted.PORT, 1) == Opened()
    key_path(driver.loop.root).write_bytes(remoted.KEY[:-1])
    assert "the key (authkey) differs" in driver.open(remoted.PORT, 2).reason


def test_a_host_that_is_down_or_has_no_route(host, driver):
    assert "Network is unreachable" in driver.open(remoted.PORT, 1, "10.78.0.1").reason
    assert "the host is down" in driver.open(remoted.PORT, 2, f"{host.lab.net}.9", timeout_ms=500).reason


def test_the_exit_of_the_daemon_ends_the_channel(host, driver):
    remoted.start(host)
    driver.open(remoted.PORT, 1)
    remoted.stop(host)
    assert "pacemaker-remoted has exited" in driver.do(Read(1)).reason
    assert driver.open(remoted.PORT, 2).cause == "refused"
