# SPDX-License-Identifier: GPL-2.0-or-later
"""Stop bans and the failures of a standby: in plans, in explanations, and for the incremental scheduler."""

import pytest

from ha.client.plan.prediction import predict
from tests.unit.cli.test_explain import commands, said
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, absent, cib, operation, primitive, running

NODES = ("n1", "n2", "n3")
OTHERS = [f"other{number}" for number in range(8)]
"""Enough unrelated resources for a partial run."""
DRAWN = '<rsc_location id="drawn" rsc="a" node="n2" score="INFINITY"/>'
BARRED = '<rsc_location id="barred" rsc="a" node="n3" score="-INFINITY"/>'
STICKY = {"resource-stickiness": "1"}


def cluster(*, ban="", on_n2=None, constraints="", standby=()):
    """Return a CIB in which `a` runs on n1. `on_n2` replaces its history on n2, and `ban` is that node's record."""
    history = [running("a", "n1"), absent("a", ["n3"]), {"n2": {"a": on_n2}} if on_n2 else absent("a", ["n2"])]
    for name in OTHERS:
        history += [running(name, "n3"), absent(name, ["n1", "n2"])]
    text = cib(
        nodes=NODES, resources="".join(primitive(name, meta=STICKY) for name in ("a", *OTHERS)), history=history,
        constraints=constraints, transient={node: {"standby": "on"} for node in standby},
    )  # fmt: skip
    text = text.replace(b"<cib ", b'<cib admin_epoch="0" epoch="1" num_updates="0" ')
    return text.replace(b'<node_state id="n2" ', f'<node_state id="n2" clear_shutdown="{ban}" '.encode())


def failed_probe(rc, origin="crmd"):
    more = f'crm-debug-origin="{origin}"'
    return "".join(
        operation("a", "monitor", "n2", rc=rc, wanted=7, name=name, more=more)
        for name in ("a_last_0", "a_last_failure_0")
    )


def steps(text):
    found = predict(text, NOW).steps
    return [f"{step.operation} {step.node}" for step in found if step.resource == "a" and not step.is_minor]


@pytest.mark.parametrize(
    ("ban", "standby", "expected"),
    [
        ("a=1 !other0=1", (), ["stop n1", "start n2"]),
        ("a=1 !a=1", (), []),
        ("!a=1", ("n1",), ["stop n1", "start n3"]),
        ("!a=1", ("n1", "n3"), ["stop n1", "start n2"]),
        ("!a=1!final", ("n1", "n3"), ["stop n1"]),
    ],
)
def test_a_stop_ban_yields_only_if_no_other_node_is_left(ban, standby, expected):
    assert steps(cluster(ban=ban, constraints=DRAWN, standby=standby)) == expected


def test_the_explanation_names_the_ban_and_the_cleanup():
    lines = said(cluster(ban="!a=1", constraints=DRAWN))
    assert any("its stop failed there and got the node fenced" in line for line in lines)
    assert commands(lines) == ["ha resource cleanup a --node n2"]


@pytest.mark.parametrize("rc", [1, 6])
def test_only_a_result_of_our_crmd_leaves_the_good_copy_alone(rc):
    assert steps(cluster(on_n2=failed_probe(rc))) == ["stop n2"]
    assert "stop n1" in steps(cluster(on_n2=failed_probe(rc, "do_update_resource")))


@pytest.mark.parametrize(
    "versions",
    [
        [{"ban": "!a=1", "constraints": DRAWN}, {"constraints": DRAWN}, {"ban": "!a=1", "constraints": DRAWN}],
        [{"ban": "!a=1", "constraints": BARRED, "standby": standby} for standby in ((), ("n1",), ())],
        [{}, {"on_n2": failed_probe(1)}, {"on_n2": failed_probe(1), "standby": ("n2",)}, {}],
    ],
    ids=["cleanup", "last try", "failed probe"],
)
def test_the_incremental_scheduler_follows(versions):
    follower = Follower(cluster(**versions[0]))
    for version in versions:
        follower.follow(cluster(**version))
        follower.check_graph(NOW)
    assert follower.model.partial
