# SPDX-License-Identifier: GPL-2.0-or-later
"""A change of a large operation history is validated and serialised by itself, with the result of a full run."""

import random

import pytest
from lxml import etree

from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.operations import perform
from ha.cib.model.part_text import LARGE_BYTES, text_of
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load
from tests.bench.growth import AGENT, cib

RESOURCES = 500
HISTORY = "/cib/status/node_state[@id='1']/lrm/lrm_resources"
TEXTS = ("plain", "größer €", "ä&amp;b &lt;&quot;", "two&#10;lines")


def large():
    document = Document.from_bytes(cib(running=range(RESOURCES)))
    assert max(map(len, document.snapshot().parts)) > LARGE_BYTES
    return document


def merge(inner="", state="", history=""):
    lrm = f'<lrm id="1"><lrm_resources{history}>{inner}</lrm_resources></lrm>'
    return Write(
        request_id="r", operation="modify", scope="status", xml=f'<node_state id="1"{state}>{lrm}</node_state>'
    )


def result(number, reason="x"):
    outcome = 'operation="stop" call-id="2" rc-code="0" op-status="0" interval="0"'
    operation = f'<lrm_rsc_op id="r{number}_last_0" {outcome} exit-reason="{reason}"/>'
    return f'<lrm_resource id="r{number}" {AGENT}>{operation}</lrm_resource>'


def random_write(chance):
    number, text = chance.randrange(RESOURCES + 100), chance.choice(TEXTS)
    path = f"{HISTORY}/lrm_resource[@id='r{number}']"
    return chance.choice([
        merge(result(number, text) + result(number // 2, text)),
        merge(f"<!-- {number} -->"),
        merge(state=f' crm-debug-origin="{text}"'),
        Write(request_id="r", operation="delete-all", xpath=path),
        Write(request_id="r", operation="delete-all", xpath=f"{path}/lrm_rsc_op"),
    ])  # fmt: skip


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("seed", range(3))
def test_bytes_and_digest_equal_those_of_a_freshly_parsed_cib(seed):
    chance, document = random.Random(seed), large()
    for _ in range(60):
        transaction = apply_write(document, random_write(chance), load())
        if chance.random() < 0.1:
            transaction.rollback()
        assert document.snapshot() == Document.from_bytes(etree.tostring(document.root)).snapshot()


@pytest.mark.parametrize(
    "part",
    [
        '<node_state id="1" uname="größer/"/>',
        '<node_state id="1" uname="ä &gt; &amp;#xE4;&#10;"><lrm id="€"/></node_state>',
        "<!-- &#xE4; > ä -->",
    ],
)
def test_a_part_is_plain_utf_8_with_every_libxml2(part):
    assert text_of(etree.fromstring(f"<status>{part}</status>")[0], None).data == part.encode()


def test_unchanged_resources_and_leading_blocks_are_reused():
    state = large().root.find("status/node_state")
    before = text_of(state, text_of(state, None))
    etree.SubElement(state.find("lrm/lrm_resources"), "lrm_resource", id="new")
    after = text_of(state, before)
    assert sum(text is not before.resources.get(element) for element, text in after.resources.items()) == 1
    assert len(before.hashes) > 3
    assert all(old is new for old, new in zip(before.hashes, after.hashes, strict=True))


def test_only_an_added_resource_is_validated():
    transaction = perform(large(), merge(result(RESOURCES)))
    assert [element.get("id") for element in load()._concerned(transaction)] == [f"r{RESOURCES}"]


@pytest.mark.parametrize(
    "write",
    [merge('<lrm_resource id="new"/>'), merge(result(900) + "<stray/>"), merge(result(900), history=' stray="1"')],
)
def test_an_invalid_addition_to_the_history_is_refused(write):
    document = large()
    before = document.snapshot()
    with pytest.raises(Refusal):
        apply_write(document, write, load())
    assert document.snapshot() == before


@pytest.mark.parametrize("state", [' stray="1"', ' crmd="online" node_in_maintenance="perhaps"'])
def test_an_invalid_attribute_of_a_node_state_is_refused(state):
    with pytest.raises(Refusal, match=r"stray|perhaps"):
        apply_write(large(), merge(state=state), load())
