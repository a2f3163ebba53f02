# SPDX-License-Identifier: GPL-2.0-or-later
"""How the DC records the operations of a resource."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.crm.model.history import shown_entry
from ha.crm.model.status import ShownOperation, Status
from ha.lrm.msg import History, OperationResult, Resource, RunOperation
from tests.scenarios.crm.world import merge
from tests.unit.crm.test_controller import crmd, view

VM = Resource(id="vm", agent_class="ocf", agent_type="Dummy", provider="heartbeat")


def ended(operation: str, call_id: int, key: str, **meta: str) -> OperationResult:
    return OperationResult(
        resource=VM, operation=operation, interval_ms=0, call_id=call_id, rc=0, status="done", user_data=key,
        last_rc_change_s=call_id, meta=meta,
    )  # fmt: skip


def recorder():
    machine = crmd()
    view(machine, "n1")
    machine.dc.status.copy.node("n2", "2")
    return machine.dc.history, machine.dc.status


def test_a_stop_clears_a_pending_migration() -> None:
    """Otherwise nothing reports its end after a view change, and its target could never shut down."""
    history, status = recorder()
    history.record_result("n2", ended("start", 5, "1:1:0:dc"))
    where = {"migrate_source": "n2", "migrate_target": "n3"}
    order = RunOperation(resource=VM, operation="migrate_to", timeout_ms=1, user_data="2:2:0:dc", meta=where)
    history.record_pending("n2", order)
    assert [each.target for each in status.copy.migrations()] == ["n3"]
    history.record_result("n2", ended("stop", 7, "3:3:0:dc"))
    assert not status.copy.migrations()


def test_a_start_clears_the_shutdown_lock_even_if_the_option_is_off() -> None:
    history, status = recorder()
    history.record_result("n2", ended("stop", 5, "1:1:0:dc", shutdown_lock="1700000000"))
    assert status.copy.nodes["n2"].resources["vm"].is_locked
    history.record_result("n2", ended("start", 6, "2:2:0:dc"))
    assert not status.copy.nodes["n2"].resources["vm"].is_locked


@pytest.mark.parametrize(("codes", "left"), [((0, 7), []), ((0, 7, 0), ["vm_monitor_1000"])])
def test_a_failing_monitor_restarts_when_its_failure_expires(codes: tuple[int, ...], left: list[str]) -> None:
    """Otherwise its last success would make a dead service look healthy."""
    history, status = recorder()
    for rc in codes:
        history.record_result("n2", replace(ended("monitor", 5, "1:1:0:dc"), interval_ms=1_000, rc=rc))
    history.clear_failure("n2", "vm")
    assert list(status.copy.nodes["n2"].resources["vm"].operations) == left


def test_an_expected_resource_counts_as_active_until_the_next_operation() -> None:
    """This holds for the DC, and for the node's own shutdown and watchdog."""
    history, status = recorder()
    for result, active in (
        (ended("stop", 5, "1:1:0:dc", arrives_from="n1"), {"vm"}),
        (ended("stop", 6, "2:2:0:dc"), set()),
    ):
        history.record_result("n2", result)
        assert (
            set(status.copy.nodes["n2"].active_resources()) == History(results=[result], running=[]).active() == active
        )


@pytest.mark.parametrize("when", ["never", "before", "after"])
def test_the_next_dc_finds_an_empty_history_under_a_shown_probe_only_if_there_was_one(when: str) -> None:
    """An empty history means that the resource may be active, which lengthens the takeover grace."""
    cib, status = etree.fromstring("<cib><status/></cib>"), Status()

    def write(copy: Status) -> None:
        for each in copy.take_writes():
            if each.xml:
                merge(cib[0], etree.fromstring(each.xml))
            for element in cib.xpath(each.xpath) if each.xpath else ():
                element.getparent().remove(element)

    status.node("n2", "2")
    if when == "before":
        status.mark_unknown("n2", VM)
    probe = RunOperation(resource=VM, operation="monitor", timeout_ms=1, user_data="1:1:7:dc")
    status.show(probe.user_data, ShownOperation("n2", VM, shown_entry(probe, "n2", 1)))
    write(status)
    assert cib.xpath("//lrm_rsc_op/@op-status") == ["-1"]
    if when == "after":
        status.mark_unknown("n2", VM)
        write(status)
    successor = Status.read(cib[0])
    write(successor)
    assert [each.operations for each in successor.nodes["n2"].resources.values()] == [{}] * (when != "never")
    assert [len(each) for each in cib.iter("lrm_resource")] == [0] * (when != "never")
