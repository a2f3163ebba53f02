# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes and plans do work in proportion to their input, counted in lines run. tests.bench.growth measures the rest."""

import pytest
from lxml import etree

from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load
from ha.client.plan.prediction import predict
from tests.bench.growth import MAX_RATIO, chain, cib, primitives, writes
from tests.work_counts import work_of

SMALL, LARGE = 30, 300
NOW = 1_800_000_000


def write_and_replicate(before, operation, scope, xml):
    primary, replica = Document.from_bytes(before), Document.from_bytes(before)
    original = primary.snapshot()
    transaction = apply_write(primary, Write(request_id="r", operation=operation, scope=scope, xml=xml), load())
    apply_diff(Transaction(replica), etree.fromstring(etree.tostring(transaction.diff())))
    assert replica.snapshot() == primary.snapshot() != original
    transaction.rollback()
    assert primary.snapshot() == original


@pytest.mark.parametrize("name", writes(SMALL))
def test_a_write_with_its_diff_and_rollback_is_linear(name):
    write_and_replicate(*writes(SMALL)[name])  # compiles the schema
    small, large = writes(SMALL)[name], writes(LARGE)[name]
    assert work_of(lambda: write_and_replicate(*large)) <= MAX_RATIO * work_of(lambda: write_and_replicate(*small))


@pytest.mark.heavy
@pytest.mark.parametrize(
    "make",
    [lambda every: cib(running=every), lambda every: cib(primitives(every), chain(every))],
    ids=["stop-removed", "start-chain"],
)
def test_a_plan_is_linear(make):
    small, large = (make(range(size)).encode() for size in (SMALL, LARGE))
    assert len(predict(small, NOW).steps) >= SMALL
    assert work_of(lambda: predict(large, NOW)) <= MAX_RATIO * work_of(lambda: predict(small, NOW))
