# SPDX-License-Identifier: GPL-2.0-or-later
"""The deletion of a blocked resource whose agent fails every probe and stop. No test gets a node fenced."""

import pytest

from ha.client import resources
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import commit
from ha.client.trial import abandoning
from tests.unit.pe.small_cib import primitive
from tests.unit.trial.cluster import X, running_cluster


@pytest.mark.parametrize(
    ("name", "resource"),
    [("x", f'<group id="g">{primitive("a")}{X}</group>'), ("c", f'<clone id="c">{X}</clone>')],
    ids=["member", "clone"],
)
def test_an_abandoned_resource_is_deleted_without_a_call_of_any_agent(short_path, name, resource):
    with running_cluster(short_path, resource) as cluster:
        node = cluster.node
        node.exit_codes.update({"stop x": 1, "probe x": 1})
        assert "--abandon" in cluster.failure(cluster.trial(name), validate=False)[1]
        with pytest.raises(ClientError, match="would be fenced"):
            resources.delete(node.root, [name])
        node.forget_calls()
        abandoning.abandon(node.root, [name], timeout_s=60)
        commit(node.root, resources.delete(node.root, [name]))
        assert node.calls == [] and 'id="x' not in node.configuration and "abandoned" not in node.configuration


def test_so_is_a_blocked_resource_without_a_guard(short_path):
    stop = '<operations><op id="x-stop" name="stop" interval="0" on-fail="block"/>'
    with running_cluster(short_path, primitive("x", monitor_s=0).replace("<operations>", stop)) as cluster:
        node = cluster.node
        node.settle()
        node.exit_codes.update({"stop x": 1, "probe x": 1})
        assert commit(node.root, resources.stop(node.root, ["x"])).failures
        with pytest.raises(ClientError, match="ha resource delete x --abandon"):
            resources.delete(node.root, ["x"])
        node.forget_calls()
        abandoning.abandon(node.root, ["x"], timeout_s=60)
        commit(node.root, resources.delete(node.root, ["x"]))
        assert node.calls == [] and 'id="x' not in node.configuration


def test_a_resource_that_is_not_blocked_cannot_be_abandoned(cluster):
    with pytest.raises(ClientError, match="x is not blocked") as refusal:
        abandoning.abandon(cluster.node.root, ["x"], timeout_s=60)
    assert refusal.value.code == Exit.UNSAFE and cluster.is_as_before


def test_a_resource_that_a_trial_runs_cannot_be_abandoned(cluster):
    refused = []

    def abandon(action):
        if cluster.is_running:
            with pytest.raises(ClientError, match="x is not blocked"):
                abandoning.abandon(cluster.node.root, ["x"], timeout_s=60)
            refused.append(action)

    cluster.trial().run(validate=False, on_action=abandon)
    assert refused and cluster.is_as_before
