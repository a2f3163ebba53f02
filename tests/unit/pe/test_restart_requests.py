# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler restarts an instance whose last operation has an open request of its own."""

import pytest
from lxml import etree

from ha.cib.language.restart_requests import REQUESTED, RESTART, WITHDRAWN, restart_mark
from ha.client.plan.prediction import predict
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

HISTORY = [running("db", "n1"), absent("db", ["n2"]), running("other", "n2"), absent("other", ["n1"])]
IDLE = cib(resources=primitive("db") + primitive("other"), history=HISTORY)


def marked(mark):
    root = etree.fromstring(IDLE)
    (start,) = root.xpath("//lrm_resource[@id='db']/lrm_rsc_op[@operation='start']")
    start.set(RESTART, mark(start))
    return etree.tostring(root)


@pytest.mark.parametrize(
    ("mark", "operations"),
    [
        (lambda start: restart_mark(REQUESTED, start), ["stop", "start"]),
        (lambda start: restart_mark(WITHDRAWN, start), []),
        (lambda start: restart_mark(REQUESTED, {"transition-key": "1:1:0:earlier"}), []),
        (lambda start: "", []),
    ],
    ids=["open", "withdrawn", "of an earlier run", "ended"],
)
def test_only_an_open_request_counts_and_both_schedulers_agree(mark, operations):
    steps = [step for step in predict(marked(mark), NOW).steps if not step.is_minor]
    assert [(step.operation, step.resource, step.node) for step in steps] == [(each, "db", "n1") for each in operations]
    follower = Follower(IDLE)
    for version in (IDLE, marked(mark), IDLE):
        follower.follow(version)
        follower.check(NOW)
