# SPDX-License-Identifier: GPL-2.0-or-later
"""A key without a value gets a warning, and the file still loads. An explicit null is no mistake."""

from pathlib import Path

import pytest

from ha.config.form.mistakes import MAX_MISTAKES
from ha.config.form.writing import export_text
from tests.unit.form.samples import applied, merged, xml

WEB = "resources:\n  web:\n    agent: IPaddr2\n"


def warned(text, cib=None):
    return [each.place.key for each in merged(text, cib).warnings]


@pytest.mark.parametrize(("text", "key"), [
    (WEB + "constraints:\n- location:\n    resource: web\n    node: n1\n    score: BLANK\n",
     "constraints[0].location.score"),
    (WEB + "    params: {ip: 192.0.2.1, nic: BLANK}\n", "resources.web.params.nic"),
    (WEB + "    params: {password: {file: BLANK}}\n", "resources.web.params.password.file"),
    (WEB + "    monitor: BLANK\n", "resources.web.monitor"),
    (WEB + "    monitor: BLANK #10s\n", "resources.web.monitor"),
    (WEB + "    monitor: {interval: 5s, timeout: BLANK}\n", "resources.web.monitor.timeout"),
    (WEB + "    check: BLANK\n", "resources.web.check"),
    (WEB + "    check: {command: a, failures: BLANK}\n", "resources.web.check.failures"),
    (WEB + "tags:\n  all:\n  - web\n  - BLANK\n", "tags.all[1]"),
    ("options:\n  stonith-enabled: BLANK\n", "options.stonith-enabled"),
    (WEB + "expect: [{lose: n1, running: [web], within: BLANK}]\n", "expect[0].within"),
])  # fmt: skip
def test_a_blank_value_gets_a_warning_and_means_the_same_as_null(text, key):
    blank, null = text.replace("BLANK", ""), text.replace("BLANK", "null")
    assert (warned(blank), warned(null)) == ([key], [])
    assert xml(applied(blank)) == xml(applied(null))


def test_a_section_or_a_name_needs_no_value():
    assert warned(WEB + "    operations:\n      stop:\nconstraints:\nnodes:\n  n1:\n") == []


def test_a_key_that_creates_something_gets_one_warning():
    assert warned(WEB + "    clone:\n") == ["resources.web.clone"]


def test_only_the_first_blank_values_are_listed():
    warnings = merged(WEB + "    params:\n" + "".join(f"      p{n}:\n" for n in range(50))).warnings
    assert (len(warnings), warnings[-1].text) == (MAX_MISTAKES + 1, "further missing values: 30")


def test_an_export_has_no_blank_value():
    cib = applied(Path(__file__).with_name("everything.yaml").read_text())
    assert warned(export_text(cib), cib) == []
