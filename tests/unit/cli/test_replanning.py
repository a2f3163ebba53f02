# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes beside other writers: planning again, and the merge of a plan's later writes."""

from __future__ import annotations

import inspect
import itertools

import msgspec
import pytest
from lxml import etree

from ha.client import changes, constraints, nodes, options, proposals, remote_nodes, resources
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import devices
from ha.client.plan.three_way import Conflict, merged_cib
from ha.client.source.file import CibFile
from ha.root import Root
from tests.unit.pe.small_cib import cib, primitive


@pytest.fixture
def file(short_path, monkeypatch):
    path = short_path / "cluster.xml"
    path.write_bytes(cib(resources=primitive("A") + primitive("B")))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path / "node"))
    return path


def set_position(file, value):
    pair = f'<instance_attributes id="nodes-n1"><nvpair id="p" name="position" value="{value}"/></instance_attributes>'
    written = CibFile(file, "agent").write("modify", xml=f'<node id="n1">{pair}</node>', allow_create=True)
    assert written.outcome == "committed"


def attributes(root):
    return {each.name: each.value for each in nodes.attributes(root, "n1")}


def test_a_verb_is_proposed_again_unless_it_was_reviewed(file):
    root = Root.choose()
    proposal = nodes.standby(root, ["n1"])
    set_position(file, 1)
    with pytest.raises(ClientError) as refused:
        proposals.commit(root, proposal, reviewed=True)
    assert (refused.value.code, attributes(root)) == (Exit.OLD, {"position": "1"})
    proposals.commit(root, proposal)
    assert attributes(root) == {"position": "1", "standby": "on"}


def test_a_verb_is_checked_again(file):
    root = Root.choose()
    proposal = resources.delete(root, iter(["A"]))
    proposals.commit(root, resources.delete(root, ["A"]))
    with pytest.raises(ClientError) as refused:
        proposals.commit(root, proposal)
    assert refused.value.code == Exit.NO_SUCH_OBJECT


@pytest.mark.parametrize("module", [constraints, devices, nodes, options, remote_nodes, resources])
def test_every_verb_can_be_proposed_again(module):
    functions = [each for name, each in inspect.getmembers(module, inspect.isfunction) if not name.startswith("_")]
    verbs = [each for each in functions if each.__annotations__.get("return") == "Proposal"]
    plain = {each.__name__ for each in verbs if not hasattr(each, "__wrapped__")}
    assert verbs
    assert plain <= {"propose_restart"}, "decorate these verbs with @proposes"


def test_a_modified_proposal_is_carried_over(file):
    root = Root.choose()
    proposal = msgspec.structs.replace(resources.stop(root, ["A"]), warnings=())
    set_position(file, 1)
    proposals.commit(root, proposal)
    assert (attributes(root), "Stopped" in file.read_text()) == ({"position": "1"}, True)


def test_a_writer_that_wins_every_race_does_not_starve_a_verb(file):
    root, positions = Root.choose(), itertools.count(1)

    def outdated():
        plan = nodes.standby(root, ["n1"]).plan
        set_position(file, next(positions))
        return plan

    changes.write_replanned(outdated(), outdated, lambda plan: changes.write(root, plan))
    assert attributes(root) == {"position": str(next(positions) - 1), "standby": "on"}


def document(text):
    """Return a CIB with an element for each word. `a=1` has an attribute."""
    items = "".join(f'<e id="{word[0]}" v="{word[2:]}"/>' for word in text.split())
    return etree.fromstring(f"<cib><configuration><resources>{items}</resources></configuration></cib>")


@pytest.mark.parametrize(
    ("mine", "theirs", "expected"),
    [
        ("a x c", "a b c y", "a x c y"),
        ("a b c x", "c", "c x"),
        ("a=1 b c", "a b=2 c", "a=1 b=2 c"),
        ("c b a", "y a b c", "y c b a"),
        ("a b c x", "b a c", "b a c x"),
        ("a=1 c x", "a=1 c x y", "a=1 c x y"),
        ("a=1 b c", "a=2 b c", None),
        ("a c", "a b=2 c", None),
        ("a b=1 c", "a c", None),
        ("a b c x=1", "a b c x=2", None),
        ("b a c", "a c b", None),
    ],
)
def test_a_later_write_is_merged_with_those_of_others(mine, theirs, expected):
    sides = [document(text) for text in ("a b c", mine, theirs)]
    if expected is None:
        with pytest.raises(Conflict):
            merged_cib(*sides)
    else:
        assert etree.tostring(merged_cib(*sides)) == etree.tostring(document(expected))
