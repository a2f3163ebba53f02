# SPDX-License-Identifier: GPL-2.0-or-later
"""The databases of the last release, set up by its own manual, are upgraded one node at a time under a client."""

import pytest

import ha
from tests.lab.machines import images
from tests.lab.machines.images import LAST_RELEASE
from tests.lab.writing_client import writing
from tests.machines import mariadb_recipe, postgresql_recipe
from tests.machines.cluster import INSTALL, TIMEOUT_S, deliver_package
from tests.machines.recipes import await_no_warning, in_use, text_in_release
from tests.real.support.recipes import section

WRITE_EVERY_S = 0.4


def upgrade(cluster, name):
    deliver_package(cluster[name])
    cluster.run(name, f"{INSTALL} && systemctl reload heartbeat", 3 * TIMEOUT_S)
    cluster.settle()


def switch_over(cluster, recipe, successor):
    """The move of the last release leaves its constraint behind."""
    move = recipe.SWITCHOVER.format(node=successor)
    cluster.run(successor, f"{move} && {move.replace('move', 'clear')}", 3 * TIMEOUT_S)
    assert recipe.await_healthy(cluster) == successor


@pytest.mark.parametrize("recipe", [postgresql_recipe, mariadb_recipe], ids=["postgresql", "mariadb"])
def test_no_write_is_lost_in_the_upgrade_in_switchovers_between_the_releases_or_in_a_failover(recipe, tmp_path):
    page = tmp_path / recipe.PAGE
    page.write_text(text_in_release(LAST_RELEASE, f"docs/howto/{recipe.PAGE}"))
    with in_use(images.with_product(recipe.servers(), LAST_RELEASE)) as cluster:
        assert LAST_RELEASE in cluster.run("n1", "ha --version")
        recipe.reader(cluster).follow(section(str(page), "Prepare the servers", "Connect the clients"))
        recipe.finish(cluster)
        first = recipe.await_healthy(cluster)
        second, third = (name for name in cluster.nodes if name != first)

        with writing(cluster.machines.network, recipe.service(), WRITE_EVERY_S) as client:
            upgrade(cluster, second)
            assert recipe.await_healthy(cluster) == first
            switch_over(cluster, recipe, second)
            switch_over(cluster, recipe, first)
            for name in (first, third):
                with client.measuring(f"upgrade of {name}"):
                    upgrade(cluster, name)
                assert recipe.await_healthy(cluster) == first
            assert f"heartbeat{ha.__version__}" in cluster.run("n1", "crm_attribute --name dc-version --query")
            await_no_warning(cluster)
            assert not client.lost()

            with client.measuring("power cut"):
                cluster.cut_power(first)
            assert recipe.await_healthy(cluster) != first
        assert not client.lost()
