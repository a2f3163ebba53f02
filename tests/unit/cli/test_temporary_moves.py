# SPDX-License-Identifier: GPL-2.0-or-later
"""A move removes its constraint when it has ended, and keeps it only if the resource needs it."""

import contextlib

import pytest
from lxml import etree

from ha.cib.msg import Write, Written
from ha.client import changes, nodes, resources
from ha.client.errors import ClientError
from ha.client.proposals import commit
from tests.unit.cli.test_verbs import ha
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib, primitive

STICKY = primitive("web", meta={"resource-stickiness": "1"})
GROUP = f'<group id="web">{primitive("ip", meta={"resource-stickiness": "1"})}{primitive("www")}</group>'
HOME = '<rsc_location id="home" rsc="web" node="n1" score="100"/>'
PROMOTABLE = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'


@pytest.fixture
def start(short_path, monkeypatch):
    """Return a function that starts a cluster of three nodes, in which web runs on n1."""
    with contextlib.ExitStack() as stack:

        def started(resources=STICKY, **more):
            text = cib(nodes=("n1", "n2", "n3"), resources=resources, **more)
            monkeypatch.setenv("HA_ROOT", str(short_path / "node"))
            return stack.enter_context(running_node(short_path / "node", text))

        yield started


def placed_by_hand(node):
    found = etree.fromstring(node.cib).xpath("//rsc_location[starts-with(@id, 'cli-')]")
    return {each.get("id"): each.get("node") for each in found}


def starts(node):
    node.settle()
    return [call for call in node.calls if call.startswith(("start", "promote"))]


@pytest.mark.parametrize("line", ["resource move web n2", "resource move web"])
@pytest.mark.parametrize(("definition", "parts"), [(STICKY, ["web"]), (GROUP, ["ip", "www"])])
def test_a_move_leaves_the_configuration_as_it_was(start, line, definition, parts):
    node = start(definition)
    before = node.configuration
    assert "clear" not in ha(line)
    assert node.configuration == before
    assert starts(node) == [f"start {part} n2" for part in parts]
    assert "has no move or ban" in ha("resource clear web")


def test_a_resource_without_stickiness_needs_no_constraint_if_nothing_pulls_it(start):
    node = start(primitive("web"))
    ha("resource move web n3")
    assert (placed_by_hand(node), starts(node)) == ({}, ["start web n3"])


@pytest.mark.parametrize(
    ("line", "kept"), [("resource move web n2", "cli-prefer-web"), ("resource move web", "cli-ban-web-on-n1")]
)
def test_the_constraint_stays_if_a_preference_would_pull_the_resource_back(start, line, kept):
    node = start(constraints=HOME)
    output = " ".join(ha(line).split())
    assert (
        f"{kept} stays, because without it web would leave n2 for n1: its score there is 1, on n1 it is 100" in output
    )
    assert (list(placed_by_hand(node)), starts(node)) == ([kept], ["start web n2"])


def test_the_constraint_stays_if_load_balancing_would_pull_the_resource_back(start):
    node = start(primitive("app") + primitive("db") + primitive("web"))
    assert "a tie goes to the node with fewer resources" in " ".join(ha("resource move web n1").split())
    assert starts(node) == ["start web n1"]


@pytest.mark.parametrize("name", ["db", "dbs"])
@pytest.mark.parametrize(("score", "kept"), [("10", {}), ("5", {"cli-prefer-dbs": "n2"})])
def test_the_promotion_scores_decide_for_a_promotable_clone(start, name, score, kept):
    scores = {"n1": {"master-db": "10"}, "n2": {"master-db": score}}
    node = start(f'<clone id="dbs">{PROMOTABLE}{primitive("db", monitor_s=0)}</clone>', transient=scores)
    output = ha(f"resource move {name} n2")
    assert (placed_by_hand(node), starts(node)) == (kept, ["promote db n2"])
    assert ("promotion scores" in output) == bool(kept)


@pytest.mark.parametrize("option", ["--pin", "--no-wait", "--for 1h"])
def test_an_option_keeps_the_constraint(start, option):
    node = start()
    assert "web now prefers n2" in ha(f"resource move web n2 {option}")
    assert list(placed_by_hand(node)) == ["cli-prefer-web"]


def test_a_pin_has_no_lifetime(start):
    start()
    assert "both" in ha("resource move web n2 --pin --for 1h", 64)


def test_a_lifetime_is_longer_than_nothing(start):
    start()
    assert "would end at once" in ha("resource move web n2 --for 0s", 64)


def test_a_failed_move_restores_the_pin_and_the_ban_that_it_replaced(start):
    node = start()
    ha("resource move web n3 --pin")
    ha("resource ban web n2")
    before = placed_by_hand(node)
    node.exit_codes["start web n2"] = 1
    assert "start of web failed on n2" in ha("resource move web n2", 1)
    assert placed_by_hand(node) == before
    assert starts(node)[-1] == "start web n3"


@pytest.mark.parametrize("line", ["resource move web n1", "resource move web"])
def test_a_move_ends_an_earlier_pin_but_no_ban_of_another_node(start, line):
    node = start()
    ha("resource move web n2 --pin")
    ha("resource ban web n3")
    ha(line)
    assert (placed_by_hand(node), starts(node)[-1]) == ({"cli-ban-web-on-n3": "n3"}, "start web n1")


def test_a_move_to_the_pinned_node_keeps_the_pin(start):
    node = start()
    ha("resource move web n2 --pin")
    output = ha("resource move web n2")
    assert "until: ha resource clear web" in output and "an earlier move has the same constraint" in output
    assert placed_by_hand(node) == {"cli-prefer-web": "n2"}


def test_a_move_leaves_the_constraint_of_a_later_move(start):
    node = start()

    def pin_elsewhere():
        commit(node.root, resources.move(node.root, "web", "n3", pin=True))

    commit(node.root, resources.move(node.root, "web", "n2"), action=pin_elsewhere)
    assert placed_by_hand(node) == {"cli-prefer-web": "n3"}


def fail_the_wait(monkeypatch, error, before=lambda: None):
    def wait(*arguments, **named):
        before()
        raise error

    monkeypatch.setattr(changes, "wait", wait)


def test_an_interrupted_move_is_withdrawn(start, monkeypatch):
    node = start()
    fail_the_wait(monkeypatch, KeyboardInterrupt())
    with pytest.raises(KeyboardInterrupt):
        commit(node.root, resources.move(node.root, "web", "n2"))
    assert placed_by_hand(node) == {}


def test_a_timeout_does_not_cancel_a_move_that_is_in_progress(start, monkeypatch):
    node = start()
    fail_the_wait(monkeypatch, ClientError(124, "still busy"))
    monkeypatch.setattr(changes, "is_idle_at", lambda *_: False)  # the question would let the fake cluster finish
    assert "the move is still in progress" in ha("resource move web n2", 124)
    assert starts(node) == ["start web n2"]


def test_a_timeout_after_the_arrival_leaves_nothing(start, monkeypatch):
    node = start()
    fail_the_wait(monkeypatch, ClientError(124, "still busy"), before=node.settle)
    ha("resource move web n2", 124)
    assert (placed_by_hand(node), starts(node)) == ({}, ["start web n2"])


def test_a_constraint_that_cannot_be_removed_fails_the_move(start):
    node = start()

    def refuse(request):
        if isinstance(request, Write) and placed_by_hand(node):
            return Written(request_id=request.request_id, outcome="refused", rc=106, reason="no quorum")
        return None

    node.on_request = refuse
    assert "cli-prefer-web stays, because it cannot be removed" in ha("resource move web n2", 106)


def test_a_disabled_resource_keeps_the_constraint_for_its_start(start):
    node = start()
    ha("resource stop web")
    assert "web is disabled" in ha("resource move web n3")
    ha("resource start web")
    assert starts(node) == ["start web n3"]


@pytest.mark.parametrize("is_disabled", [False, True])
def test_a_resource_that_does_not_run_cannot_move_to_a_node_in_standby(start, is_disabled):
    node = start()
    commit(node.root, resources.stop(node.root, ["web"]))
    commit(node.root, nodes.standby(node.root, ["n1", "n2", "n3"]))
    if not is_disabled:
        commit(node.root, resources.start(node.root, ["web"]))
    assert "n3: the node is in standby" in ha("resource move web n3", 113)
    assert placed_by_hand(node) == {}
