# SPDX-License-Identifier: GPL-2.0-or-later
"""Recovery without fencing, as tables: the verdict on an unreachable node, and the stop commitments."""

import pytest
from msgspec.structs import replace

from ha.cib.language.options import ClusterOptions
from ha.crm.model.configuration import Configuration
from ha.crm.model.recovery.commitments import commitments_for
from ha.crm.model.recovery.verdict import (
    Fence,
    HasLeft,
    Loss,
    NeedsConfirmation,
    NoChange,
    RecoverNow,
    RecoverySettings,
    WaitUntil,
    recovery_verdict,
)
from ha.crm.model.status import GRACE, Status
from ha.lrm.msg import Resource
from ha.pe.model.commitments import StopCommitment

LOST = Loss(since=1_000, was_clean=False)
AUTO_MS = 2_000 + 1_500 + 20_000
"""The detection skew, a hung worker and the chain of stops."""
FREEZE, IGNORE = ClusterOptions({"no-quorum-policy": "freeze"}), ClusterOptions({"no-quorum-policy": "ignore"})
BLOCKS = frozenset({("web", "monitor")})


def unfenced(**settings):
    return replace(Configuration(stonith_enabled=False, stop_chain_ms=20_000, probe_ms=7_000), **settings)


def node(commitment=None, *, has_failed=False, is_probed=False, **attributes):
    """Return n2, which runs the resource web."""
    status, web = Status(), Resource(id="web", agent_class="ocf", agent_type="Dummy")
    record = status.node("n2", "2")
    status.set_state("n2", {"in_ccm": "true", **(commitment.attributes() if commitment else {}), **attributes})
    entry = {
        "id": "web_last_0",
        "operation": "start",
        "rc-code": "0",
        "op-status": "0",
        "call-id": "1",
        "interval": "0",
    }
    status.put("n2", web, [entry])
    if has_failed:
        failure = {"id": "web_last_failure_0", "operation": "monitor", "rc-code": "1", "call-id": "2", "interval": "9"}
        status.put("n2", web, [entry | failure])
    if is_probed:
        status.put("n2", web, [entry | {"operation": "monitor", "op-status": "-1"}])
    return record


def waits(grace_ms, *left_running):
    return WaitUntil(LOST.since + grace_ms, grace_ms, left_running)


@pytest.mark.parametrize(
    ("loss", "record", "configurations", "expected"),
    [
        (Loss(1_000, was_clean=True), node(), [unfenced()], HasLeft()),
        (LOST, node(expected="down"), [Configuration()], HasLeft()),
        (LOST, node(expected="down", awaited="it left web running"), [unfenced()], NoChange()),
        (LOST, node(), [Configuration()], Fence()),
        (LOST, node(), [unfenced()], waits(AUTO_MS)),
        (LOST, node(), [unfenced(takeover_grace_ms=5_000)], waits(5_000)),
        (LOST, node(), [unfenced(takeover_grace_ms=500)], RecoverNow(500, ())),
        (LOST, node(), [unfenced(options=IGNORE)], RecoverNow(0, ())),
        (LOST, node(StopCommitment()), [unfenced(options=IGNORE)], waits(AUTO_MS)),
        # The wait never shrinks.
        (LOST, node(is_probed=True), [unfenced()], waits(AUTO_MS + 7_000)),
        (LOST, node(), [unfenced(stop_chain_ms=1), unfenced()], waits(AUTO_MS)),
        (LOST, node(StopCommitment(stops_ms=20_000)), [unfenced(stop_chain_ms=1)], waits(AUTO_MS)),
        (LOST, node(awaited=GRACE, awaited_ms="90000"), [unfenced()], waits(90_000)),
        (replace(LOST, grace_ms=60_000), node(), [unfenced()], waits(60_000)),
        # The node stops nothing, by the current configuration, an earlier one or its commitment.
        (LOST, node(), [unfenced(options=FREEZE)], NeedsConfirmation("no-quorum-policy=freeze")),
        (LOST, node(), [unfenced(), unfenced(in_maintenance=frozenset({"n2"}))], NeedsConfirmation("maintenance")),
        (LOST, node(StopCommitment("freeze")), [unfenced()], NeedsConfirmation("no-quorum-policy=freeze")),
        (LOST, node(StopCommitment(maintenance=True)), [unfenced()], NeedsConfirmation("maintenance")),
        (LOST, node(awaited="maintenance"), [unfenced()], NeedsConfirmation("maintenance")),
        (LOST, node(), [unfenced(options=FREEZE, takeover_grace_ms=0)], RecoverNow(0, ())),
        # The node leaves single resources running.
        (LOST, node(), [unfenced(left_running=frozenset({"web"}))], waits(AUTO_MS, "web")),
        (LOST, node(StopCommitment(unmanaged=frozenset({"web"}))), [unfenced()], waits(AUTO_MS, "web")),
        (LOST, node(has_failed=True), [unfenced(blocking=BLOCKS)], waits(AUTO_MS, "web")),
        (LOST, node(has_failed=True), [unfenced()], waits(AUTO_MS)),
        (LOST, node(awaited=GRACE), [unfenced(left_running=frozenset({"web"}))], waits(AUTO_MS)),
        (LOST, node(), [unfenced(left_running=frozenset({"web"}), takeover_grace_ms=1)], RecoverNow(1, ("web",))),
    ],
)
def test_the_verdict_on_an_unreachable_node(loss, record, configurations, expected):
    settings = RecoverySettings(tuple(configurations), skew_ms=2_000, watchdog_wait_ms=0)
    assert recovery_verdict(loss, record, [record], settings, now=2_000) == expected


@pytest.mark.parametrize("options", [ClusterOptions(), IGNORE])
def test_the_automatic_grace_is_at_least_the_wait_for_the_watchdog(options):
    settings = RecoverySettings((unfenced(options=options),), skew_ms=2_000, watchdog_wait_ms=40_000)
    assert recovery_verdict(LOST, node(), [], settings, now=2_000) == waits(40_000)


@pytest.mark.parametrize(
    ("record", "configuration", "with_new_failures", "expected"),
    [
        (node(), unfenced(), True, StopCommitment(stops_ms=20_000)),
        (node(), Configuration(stop_chain_ms=20_000), True, StopCommitment(with_fencing=True)),
        (node(), unfenced(mildest_policy="freeze"), True, StopCommitment("freeze", stops_ms=20_000)),
        (node(), unfenced(may_manage_nothing=True), True, StopCommitment(maintenance=True, stops_ms=20_000)),
        (
            node(has_failed=True),
            unfenced(blocking=BLOCKS),
            True,
            StopCommitment("stop", False, frozenset({"web"}), 20_000),
        ),
        (node(has_failed=True), unfenced(blocking=BLOCKS), False, StopCommitment(stops_ms=20_000)),
        (
            node(),
            unfenced(options=ClusterOptions({"stop-removed-resources": "false"})),
            False,
            StopCommitment("stop", False, frozenset({"web"}), 20_000),
        ),
    ],
)
def test_the_commitment_of_a_member(record, configuration, with_new_failures, expected):
    assert commitments_for([record], configuration, with_new_failures=with_new_failures) == {"n2": expected}
