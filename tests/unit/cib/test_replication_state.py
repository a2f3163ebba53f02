# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of a database's replication changes only by a write that addresses one attribute."""

import pytest
from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.diff import apply_diff, diff_of
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.replication_state import on_purpose, records_in
from ha.cib.model.survivor_writes import as_patch
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load

MARK = "db-sole-copy"
MOVES = [("n1", None), (None, "n1"), ("n1", "n2")]
"""The node with the latest data when the configuration was saved, and now."""


def pair(owner, name, value):
    return f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>'


def node(name, pairs, identity=""):
    return (
        f'<node id="{identity or name}" uname="{name}">'
        f'<instance_attributes id="nodes-{identity or name}">{pairs}</instance_attributes></node>'
    )


def cib(latest, rack="new"):
    def pairs(name):
        state = pair(name, MARK, "true") + pair(name, "pgsql-data-status", "LATEST")
        return (state if name == latest else "") + pair(name, "rack", rack)

    primary = f'<cluster_property_set id="redis">{pair("redis", "redis_REPL_INFO", latest)}</cluster_property_set>'
    return Document.from_bytes(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>'
        f"<crm_config>{primary if latest else ''}</crm_config>"
        f"<nodes>{node('n1', pairs('n1'))}{node('n2', pairs('n2'))}</nodes>"
        "<resources/><constraints/></configuration><status/></cib>".encode()
    )


def records(document):
    return records_in(document.root.find("configuration"))


def text(document, path="."):
    return etree.tostring(document.root.find(path), encoding="unicode")


def patch(old, new):
    return etree.tostring(diff_of(Document.from_bytes(old.snapshot().to_bytes()), new), encoding="unicode")


def write(document, operation, **arguments):
    """Apply a write as the CIB primary does, and assert that its diff gives a follower the same CIB."""
    follower = Document.from_bytes(document.snapshot().to_bytes())
    transaction = apply_write(document, Write(request_id="1", operation=operation, **arguments), load(), is_live=True)
    apply_diff(Transaction(follower), transaction.diff())
    assert follower.snapshot().digest == document.snapshot().digest
    return transaction


LOADS = {
    "replace": lambda live, old: write(live, "replace", xml=text(old)),
    "replace the configuration": lambda live, old: write(live, "replace", scope="configuration", xml=text(old)),
    "replace by XPath": lambda live, old: write(live, "replace", xpath="//nodes", xml=text(old, ".//nodes")),
    "replace a node": lambda live, old: write(live, "replace", scope="nodes", xml=text(old, ".//node")),
    "replace a set": lambda live, old: write(live, "replace", xml=text(old, ".//instance_attributes")),
    "modify": lambda live, old: write(live, "modify", xml=text(old), allow_create=True),
    "modify a node": lambda live, old: write(live, "modify", scope="nodes", xml=text(old, ".//node")),
    "create": lambda live, old: write(live, "create", xml=text(old)),
    "patch": lambda live, old: write(live, "patch", xml=patch(live, old)),
    "erase, and modify": lambda live, old: (write(live, "erase", force=True), write(live, "modify", xml=text(old))),
    "delete the section, and create it": lambda live, old: (
        write(live, "delete", xpath="//node/instance_attributes"),
        write(live, "modify", xml=text(old, ".//nodes")),
    ),
}


@pytest.mark.parametrize("way", LOADS)
@pytest.mark.parametrize(("then", "now"), MOVES)
def test_an_old_configuration_returns_without_its_state(way, then, now):
    live = cib(now)
    LOADS[way](live, cib(then, rack="old"))
    assert records(live) == records(cib(now))
    assert live.root.xpath("//node[@uname='n1']//nvpair[@name='rack']/@value") == ["old"]


def test_the_author_is_told_how_to_make_each_omitted_change():
    warnings = write(cib("n2"), "replace", xml=text(cib("n1"))).warnings
    assert [each.partition("run: crm_attribute ")[2] for each in warnings if "data-status" not in each] == [
        "--type crm_config --name redis_REPL_INFO --update n1",
        f"--node n1 --name {MARK} --update true",
        f"--node n2 --name {MARK} --delete",
    ]
    assert write(cib("n2"), "replace", xml=text(cib("n2", rack="old"))).warnings == []


def test_a_record_follows_its_node_to_another_id_and_spelling():
    live = cib("n1")
    write(live, "replace", xml=f"<nodes>{node('N1', '', identity='7')}</nodes>")
    assert records(live) == records(cib("n1"))
    assert live.root.xpath("//node/@id") == ["7"]


def test_only_a_node_with_a_record_outlasts_an_erase():
    live = cib("n2")
    write(live, "erase", force=True)
    assert live.root.xpath("//node/@uname") == ["n2"] and not live.root.xpath("//nvpair[@name='rack']")


def test_a_patch_with_no_other_effect_is_refused():
    live = cib("n2")
    before = live.snapshot()
    with pytest.raises(Refusal, match="crm_attribute") as raised:
        write(live, "patch", xml=patch(live, cib("n1")))
    assert raised.value.rc == Rc.UNSAFE and live.snapshot() == before


def test_a_patch_that_was_made_on_purpose_changes_records_also_after_waiting_for_a_fencing():
    request = Write(request_id="1", operation="patch", xml=on_purpose(patch(cib("n2"), cib("n1"))))
    held, live = as_patch(request, apply_write(cib("n2"), request, load(), is_live=True)), cib("n2")
    write(live, "patch", xml=held.xml)
    assert records(live) == records(cib("n1"))


@pytest.mark.parametrize(
    ("operation", "arguments", "key", "values"),
    [
        ("modify", {"scope": "nodes", "xml": node("n2", pair("n2", MARK, "true"))}, ("n2", MARK), ["true"]),
        ("modify", {"scope": "nodes", "xml": pair("n1", MARK, "false")}, ("n1", MARK), ["false"]),
        ("delete", {"xpath": f"//nvpair[@id='n1-{MARK}']"}, ("n1", MARK), None),
        ("delete", {"scope": "nodes", "xml": f'<nvpair id="n1-{MARK}" name="{MARK}"/>'}, ("n1", MARK), None),
        ("delete", {"xpath": "/cib/configuration/nodes/node[@id='n1']"}, ("n1", MARK), None),
        ("modify", {"xml": text(cib("n2"), ".//crm_config")}, ("", "redis_REPL_INFO"), ["n2"]),
    ],
)
def test_a_write_that_addresses_one_attribute_or_deletes_its_node(operation, arguments, key, values):
    live = cib("n1")
    assert write(live, operation, **arguments).warnings == []
    assert records(live).get(key) == values


def test_a_file_takes_any_state():
    stored = cib("n2")
    apply_write(stored, Write(request_id="1", operation="replace", xml=text(cib("n1"))), load())
    assert records(stored) == records(cib("n1"))
