# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows the recipes for Galera, Redis, web and file servers and corosync on hosts with systemd."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import partial

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images, machine
from tests.machines.cluster import TIMEOUT_S, Cluster, booted
from tests.machines.recipes import await_no_warning, holders, in_use
from tests.real.support.database_servers import SLOW_GALERA
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.recipes import Reader, section

PACKAGES = (
    "mariadb-server", "galera-4", "rsync", "lsof", "redis-server", "apache2", "vsftpd", "psmisc", "kmod",
)  # fmt: skip
DISABLE_ALL = "systemctl disable nginx mariadb redis-server apache2 vsftpd"
FILES = {
    "galera.cnf": ">/etc/mysql/mariadb.conf.d/90-galera.cnf",
    "redis.conf": ">/etc/redis/redis.conf",
    "vsftpd.conf": ">>/etc/vsftpd.conf",
    "yaml": ">servers.yaml",
}
SHARED_FOLDER = {"device: /dev/disk/by-id/DISK, fstype: ext4": "device: /lab/files, fstype: none, options: bind"}
"""These hosts reach no disk. test_web_and_files.py mounts a real file system."""


@pytest.fixture(autouse=True)
def needs_machines() -> None:
    if reason := machine.why_not():
        pytest.skip(reason)


@contextlib.contextmanager
def with_servers(units: str, count: int = 3) -> Iterator[tuple[Cluster, Reader]]:
    """Yield a cluster that is in use, and check at the end that it has no warning. The units run, as when installed."""
    image = images.with_packages(images.debian("12"), *PACKAGES).extended("servers-disabled12", DISABLE_ALL)
    with in_use(images.with_product(image), count) as cluster:
        cluster.run_on_all(f"systemctl enable --now {units}")
        replaced = SHARED_FOLDER | dict([SLOW_GALERA])
        yield cluster, Reader(cluster.nodes, partial(cluster.run, timeout_s=3 * TIMEOUT_S), FILES, replaced)
        assert_no_false_alarm(cluster["n1"])
        await_no_warning(cluster)


def await_output(cluster: Cluster, node: str, command: str, text: str) -> None:
    wait_until(lambda: text in cluster[node].run(command, check=False).stdout, TIMEOUT_S, every=2, what=text)


def test_a_write_on_n2_reaches_every_galera_server() -> None:
    with with_servers("mariadb") as (cluster, reader):
        reader.follow(section("galera.md", "Prepare the servers"))
        cluster.settle()
        cluster.run("n2", "mariadb -e 'CREATE DATABASE shop'")
        for node in cluster.nodes:
            await_output(cluster, node, "mariadb -BNe 'SHOW DATABASES'", "shop")


def test_redis_keeps_a_key_through_a_switchover() -> None:
    with with_servers("redis-server") as (cluster, reader):
        reader.follow(section("redis.md", "Prepare the servers"))
        assert holders(cluster, "192.0.2.102") == ["n2"]
        assert "NOAUTH" in cluster["n1"].run("redis-cli -h 192.0.2.102 GET greeting", check=False).stdout


def test_the_web_and_file_servers_move_and_stay() -> None:
    with with_servers("apache2 vsftpd", 2) as (cluster, reader):
        cluster.run("n1", "mkdir -m 755 /lab/files")
        reader.follow(section("web-and-files.md", "Prepare the servers"))
        assert holders(cluster, "192.0.2.120") == holders(cluster, "192.0.2.130") == ["n2"]


def test_two_nodes_form_a_cluster_on_corosync() -> None:
    with booted(images.with_product(images.corosync()), 2) as cluster:
        reader = Reader(cluster.nodes, cluster.run, {})
        reader.follow(section("corosync.md", "Setting up", "Stopping and upgrading corosync"))
        cluster.await_nodes(cluster.nodes)
