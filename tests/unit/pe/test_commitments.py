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
    """Return which resources are stopped, of A (on n1, with `meta`) and B (on n2)."""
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
def test_a_resource_keeps_running_only_if_commitment_and_configuration_allow_it(
    options: dict[str, str], meta: dict[str, str] | None, allowing: StopCommitment, left: str
) -> None:
    rest = "AB".replace(left, "")
    assert stopped((allowing, allowing), options, meta) == rest
    assert stopped((None, None), options, meta) == rest, "no commitment: a Pacemaker or lost status"
    assert stopped((ALL, ALL), options, meta) == "AB"
    assert stopped((allowing, allowing), {}) == "AB"
    assert stopped((ALL, ALL), options, meta, quorum=True) == ""


def test_a_commitment_made_with_fencing_applies_once_fencing_is_disabled() -> None:
    resting = StopCommitment(with_fencing=True)
    assert stopped((resting, resting), {**MODE, "stonith-enabled": "true"}) == ""
    assert stopped((resting, resting), {**MODE, "stonith-enabled": "false"}) == "AB"
    assert stopped((resting, ALL), {**MODE, "stonith-enabled": "true"}) == "AB"


@pytest.mark.parametrize("first", [IN_MAINTENANCE, None])
def test_maintenance_mode_applies_per_node(first: StopCommitment | None) -> None:
    assert stopped((first, ALL), MODE) == "B"


def test_an_outdated_commitment_does_not_weaken_another() -> None:
    assert stopped((ALL, StopCommitment("freeze")), {"no-quorum-policy": "freeze"}) == "AB"
    assert stopped((ALL, StopCommitment(unmanaged=frozenset("A"))), {}, {"is-managed": "false"}) == "AB"


@pytest.mark.parametrize("policy", ["freeze", "ignore"])
def test_maintenance_mode_applies_when_no_stops_are_committed(policy: str) -> None:
    assert stopped((StopCommitment(policy), StopCommitment(policy)), {**MODE, "stop-all-resources": "true"}) == ""


@pytest.mark.parametrize("policy", ["", "later", "STOP"])
def test_an_invalid_policy_is_not_a_commitment(policy: str) -> None:
    assert read_commitment({POLICY: policy}.get) is None
