# SPDX-License-Identifier: GPL-2.0-or-later
"""Validation of the alerts section, and the messages of its refusals."""

from __future__ import annotations

import pytest

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load

EMPTY = (
    '<cib admin_epoch="0" epoch="5" num_updates="3" validate-with="{}"><configuration><crm_config/><nodes/>'
    "<resources/><constraints/>{}</configuration><status/></cib>"
)


def write(inner: str, alert: str = 'id="a" path="/bin/a"', schema: str = "pacemaker-3.9", old: str = "") -> Transaction:
    """Write an alert to an empty CIB. Raise Refusal if the alert is invalid."""
    xml = f"<alerts>\n<alert {alert}>\n{inner}</alert></alerts>"
    order = Write(
        request_id="r",
        operation="modify",
        scope="configuration",
        allow_create=True,
        xml=f"<configuration>{xml}</configuration>",
    )
    return apply_write(Document.from_bytes(EMPTY.format(schema, old)), order, load())


def meta(name: str, value: str, kind: str = "meta_attributes") -> str:
    return f'<{kind} id="m">\n<nvpair id="m-1" name="{name}" value="{value}"/></{kind}>'


@pytest.mark.parametrize(
    "inner",
    [
        "",
        '<recipient id="r1" value="/var/log/a"/><select/><recipient id="r2" value="ops@example.org"/>',
        "<select><select_nodes/><select_fencing/><select_resources/><select_attributes>"
        '<attribute id="s1" name="standby"/></select_attributes></select>',
        meta("timeout", "2min") + '<recipient id="r" value="x"/>',
        meta("enabled", "No"), meta("timestamp-format", "%s"), meta("of-tomorrow", "x"),
        meta("debug_exec_order", "true", "instance_attributes"),
    ],
)  # fmt: skip
def test_a_valid_alert_is_accepted(inner: str) -> None:
    assert write(inner).touches_configuration


@pytest.mark.parametrize(
    ("inner", "words"),
    [
        ("<recipient id='r'/>", "line 3, <recipient id=\"r\">: lacks the attribute 'value'"),
        ("<select><select_everything/></select>", "line 3, <select_everything>: is not allowed in <select>"),
        ("<select><select_attributes><attribute id='s'/></select_attributes></select>", "lacks the attribute 'name'"),
        ("<select><select_nodes>\n<attribute id='s' name='x'/></select_nodes></select>", "line 4, <attribute"),
        ("<select/>\n<select/>", "line 4, <select>: an alert may have only one <select>"),
        (meta("timeout", "soon"), "line 4, <nvpair id=\"m-1\">: invalid timeout 'soon': expected a duration"),
        (meta("timeout", ""), "invalid timeout ''"),
        (meta("timeout", "-5s"), "invalid timeout '-5s'"),
        (meta("enabled", "perhaps"), "line 4, <nvpair id=\"m-1\">: invalid enabled 'perhaps'"),
        (meta("timestamp-format", ""), "timestamp-format has 0 characters"),
        (meta("timestamp-format", "%s" * 200), "timestamp-format has 400 characters"),
        (meta("CRM_alert_kind", "x", "instance_attributes"), "CRM_alert_* is reserved"),
        (meta("a=b", "x", "instance_attributes"), "expected the name of an environment variable"),
        ('<recipient id="r" value="x">\n' + meta("timeout", "soon") + "</recipient>", "line 5, <nvpair id=\"m-1\">"),
    ],
)  # fmt: skip
def test_invalid_alert_content_is_refused_with_line_and_rule(inner: str, words: str) -> None:
    with pytest.raises(Refusal) as caught:
        write(inner)
    assert caught.value.rc == Rc.CONFIG and words in str(caught.value), str(caught.value)


@pytest.mark.parametrize(
    ("alert", "words"),
    [
        ('id="a"', "line 2, <alert id=\"a\">: lacks the attribute 'path'"),
        ('path="/x"', "lacks the attribute 'id'"),
        ('id="a" path=""', "invalid path ''"),
        ('id="a" path="/x" colour="red"', "has no attribute 'colour'"),
    ],
)  # fmt: skip
def test_invalid_alert_attributes_are_refused(alert: str, words: str) -> None:
    with pytest.raises(Refusal) as caught:
        write("", alert)
    assert caught.value.rc == Rc.CONFIG and words in str(caught.value), str(caught.value)


def test_an_existing_invalid_alert_does_not_block_other_writes() -> None:
    old = '<alerts><alert id="old" path=""/></alerts>'
    write("", old=old)
    with pytest.raises(Refusal, match="soon"):
        write(meta("timeout", "soon"), old=old)


def test_without_validation_any_well_formed_alert_is_accepted() -> None:
    assert write(meta("timeout", "soon"), 'id="a" path="relative"', schema="none").touches_configuration
