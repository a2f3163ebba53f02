# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/postgresql.md with the newest PostgreSQL of conda-forge, while a client writes."""

import shutil

import pytest

from tests.lab.machines import images, newest_postgresql
from tests.lab.writing_client import writing
from tests.machines import postgresql_recipe as recipe
from tests.machines.postgresql_recipe import await_healthy, between, query
from tests.machines.recipes import await_no_warning, in_use
from tests.machines.test_postgresql import (
    CONNECT,
    WRITE_EVERY_S,
    assert_commits_wait,
    assert_equal_copies,
    cut_replication,
    others,
    repair_replication,
)


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")
def test_the_setup_a_switchover_a_power_cut_and_a_rewind_lose_no_write():
    version = newest_postgresql.version()
    with in_use(images.with_product(newest_postgresql.servers())) as cluster:
        cluster.switch.boots_machines = False
        reader = recipe.reader(cluster, version, **{"apt-get install -y": "true"})
        reader.follow(between("Prepare the servers", CONNECT))
        recipe.finish(cluster)
        first = await_healthy(cluster)
        assert query(cluster, first, "SHOW server_version") == newest_postgresql.release()
        await_no_warning(cluster)

        with writing(cluster.machines.network, recipe.service(), WRITE_EVERY_S) as client:
            second = others(cluster, first)[0]
            with client.measuring("switchover"):
                cluster.run(first, recipe.SWITCHOVER.format(node=second))
            assert await_healthy(cluster) == second

            # The primary is lost with commits that no replica has received, so it cannot follow without a rewind.
            for name in others(cluster, second):
                cut_replication(cluster, second, name)
            assert_commits_wait(cluster, client, second)
            cluster.to_be_fenced.append(second)
            cluster[second].power_off()
            client.await_writes()
            for name in others(cluster, second):
                repair_replication(cluster, second, name)
            cluster[second].power_on()
            third = await_healthy(cluster)
            assert third != second
            assert list(cluster[second].path(f"/var/lib/postgresql/{version}").glob("main.diverged-*"))
            assert_equal_copies(cluster, third)
            await_no_warning(cluster)
        assert not client.lost()
