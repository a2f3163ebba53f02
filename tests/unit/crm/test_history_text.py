# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC reads the same status whether or not the histories were left as text."""

import pytest

from ha.cib.language.parse import parse_own
from ha.cib.model.document import Document
from ha.crm.model.history_text import parse_except_histories
from ha.crm.model.status import Status

RESOURCES = (
    '<lrm_resources><lrm_resource id="a">'
    '<lrm_rsc_op id="a_last_0" exit-reason="größer ]]> --> &lt;lrm >&lt;/lrm> &amp;&#10;&#13;&#9;"/>'
    "</lrm_resource></lrm_resources>"
)
HISTORY = f'<lrm id="1">{RESOURCES}</lrm>'


def published(*histories):
    states = "".join(f'<node_state id="{n}">{each}</node_state>' for n, each in enumerate(histories))
    text = f'<cib admin_epoch="0" epoch="1" num_updates="0"><configuration/><status>{states}</status></cib>'
    return Document.from_bytes(text).snapshot().to_bytes().decode()


def resources_in(cib):
    return [node.resources for node in Status.read(cib.find("status")).nodes.values()]


def test_no_operation_is_parsed_before_it_is_needed():
    assert parse_except_histories(published(HISTORY, HISTORY)).find(".//lrm_rsc_op") is None


@pytest.mark.parametrize(
    "history",
    [
        "",
        '<lrm id="1"/>',
        f'<lrm id="0"/>{HISTORY}',
        f"<lrm>{RESOURCES}</lrm>",
        f'<!-- <lrm id="0"> -->{HISTORY}',
        f'<lrm id="1"><!-- </lrm> ]]> -->{RESOURCES}</lrm>',
        f'<lrm id="1"><lrm id="2"/>{RESOURCES}</lrm>',
        f'<lrm id="1">{HISTORY}{RESOURCES}</lrm>',
    ],
)
def test_the_status_equals_that_of_a_fully_parsed_cib(history):
    xml = published(HISTORY, history, HISTORY)
    found = resources_in(parse_except_histories(xml))
    assert found == resources_in(parse_own(xml))
    assert found[2]["a"].operations["a_last_0"]["exit-reason"] == "größer ]]> --> <lrm ></lrm> &\n\r\t"
