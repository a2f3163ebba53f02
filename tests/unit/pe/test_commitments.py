# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources stop without quorum, given the configuration and the stop commitments.

The scenarios in tests/scenarios cover whole clusters.
"""

from __future__ import annotations

import pytest
from lxml import etree

from ha.pe.core.engine import schedule
from ha.pe.model.commitments import POLICY, StopCommitment, read_commitment
from tests.unit.pe.small_cib import NOW, cib, operation, primitive

ALL, IN_MAINTENANCE = StopCommitment(), StopCommitment(maintenance=True)
MODE = {"maintenance-mode": "true"}


def stopped(
    commitments: tuple[StopCommitment | None, StopCommitment | None],
    options: dict[str, str],
    meta: dict[str, str] | None = None,
    *,
    quorum: bool = False,
) -> str:
    """Of A, which runs on n1 and has that `meta`, and B on n2."""
    history = [{node: {name: operation(name, "start", node)}} for name, node in (("A", "n1"), ("B", "n2"))]
    resources = f'<group id="G">{primitive("A", meta=meta)}</group>{primitive("B")}'
    root = etree.fromstring(cib(options=options, resources=resources, history=history, quorum=quorum))
    for state, commitment in zip(root.iter("node_state"), commitments, strict=True):
        state.attrib.update(commitment.attributes() if commitment is not None else {})
    graph = schedule(etree.tostring(root), NOW).graph_xml.decode()
    return "".join(name for name in "AB" if f'operation_key="{name}_stop_0"' in graph)


@pytest.mark.parametrize(
    ("options", "meta", "allowing", "left"),
    [
        (MODE, None, IN_MAINTENANCE, "AB"),
        ({"no-quorum-policy": "freeze"}, None, StopCommitment("freeze"), "AB"),
        ({"no-quorum-policy": "ignore"}, None, StopCommitment("ignore"), "AB"),
        ({}, {"is-managed": "false"}, StopCommitment(unmanaged=frozenset("A")), "A"),
        ({}, {"maintenance": "true"}, StopCommitment(unmanaged=frozenset("A")), "A"),
    ],
)
def test_what_runs_on_is_allowed_by_both(
    options: dict[str, str], meta: dict[str, str] | None, allowing: StopCommitment, left: str
) -> None:
    rest = "AB".replace(left, "")
    assert stopped((allowing, allowing), options, meta) == rest
    assert stopped((None, None), options, meta) == rest, "a status of Pacemaker's, or one that was lost"
    assert stopped((ALL, ALL), options, meta) == "AB"
    assert stopped((allowing, allowing), {}) == "AB"
    assert stopped((ALL, ALL), options, meta, quorum=True) == ""


def test_a_pledge_given_with_fencing_counts_once_that_is_disabled() -> None:
    resting = StopCommitment(with_fencing=True)
    assert stopped((resting, resting), {**MODE, "stonith-enabled": "true"}) == ""
    assert stopped((resting, resting), {**MODE, "stonith-enabled": "false"}) == "AB"
    assert stopped((resting, ALL), {**MODE, "stonith-enabled": "true"}) == "AB"


@pytest.mark.parametrize("first", [IN_MAINTENANCE, None])
def test_maintenance_mode_holds_node_by_node(first: StopCommitment | None) -> None:
    assert stopped((first, ALL), MODE) == "B"


def test_a_pledge_that_is_out_of_date_loosens_no_other() -> None:
    assert stopped((ALL, StopCommitment("freeze")), {"no-quorum-policy": "freeze"}) == "AB"
    assert stopped((ALL, StopCommitment(unmanaged=frozenset("A"))), {}, {"is-managed": "false"}) == "AB"


@pytest.mark.parametrize("policy", ["freeze", "ignore"])
def test_where_nobody_counts_on_stops_a_maintenance_holds(policy: str) -> None:
    assert stopped((StopCommitment(policy), StopCommitment(policy)), {**MODE, "stop-all-resources": "true"}) == ""


@pytest.mark.parametrize("policy", ["", "later", "STOP"])
def test_what_is_no_policy_is_no_pledge(policy: str) -> None:
    assert read_commitment({POLICY: policy}.get) is None
