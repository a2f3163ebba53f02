# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler interprets the operation history that the crmd writes as intended."""

from __future__ import annotations

from itertools import product

import pytest

from ha.crm.model.history import entries
from ha.crm.msg import AgentTraits
from ha.lrm.msg import OperationResult, Resource
from tests.unit.pe.small_cib import absent, cib, operation, plan, primitive

PARAMETERS = '<instance_attributes id="A-i"><nvpair id="A-s" name="state" value="{}"/></instance_attributes>'
A = Resource(id="A", agent_class="ocf", provider="heartbeat", agent_type="Dummy")
TRAITS = [
    None,
    *(
        AgentTraits(parameters=("fake", "state"), reloadable=reloadable, private=private, reloads=reloads)
        for reloadable, private, reloads in product(((), ("fake",), ("state",)), ((), ("state",)), (False, True))
    ),
]


def written(operation: str, interval_ms: int, traits: AgentTraits | None, call_id: int, rc: int = 0) -> str:
    result = OperationResult(
        resource=A, operation=operation, interval_ms=interval_ms, call_id=call_id, rc=rc, status="done",
        parameters={"state": "/a"}, meta={"timeout": "20000"}, user_data=f"{call_id}:1:{rc}:uuid",
        last_rc_change_s=1_600_000_000, exec_ms=1, queue_ms=1, exit_reason="",
    )  # fmt: skip
    found = entries(result, "n1", traits)
    pairs = (" ".join(f'{name}="{value}"' for name, value in entry.items()) for entry in found)
    return "".join(f"<lrm_rsc_op {text}/>" for text in pairs)


def running(traits: AgentTraits | None, state: str = "/a") -> bytes:
    history = written("start", 0, traits, 1) + written("monitor", 10_000, traits, 2)
    return cib(
        resources=primitive("A", parameters=PARAMETERS.format(state)),
        history=[{"n1": {"A": history}}, absent("A", ["n2"])],
    )


@pytest.mark.parametrize("traits", TRAITS)
def test_a_healthy_resource_is_left_alone(traits: AgentTraits | None) -> None:
    assert plan(running(traits)).executed() == set()


@pytest.mark.parametrize("traits", TRAITS)
def test_a_changed_parameter_causes_a_reload_or_restart(traits: AgentTraits | None) -> None:
    reloads = traits is not None and traits.reloads and "state" in traits.reloadable
    executed = plan(running(traits, "/b")).executed()
    assert "A_monitor_10000@n1" in executed
    assert ("A_reload_0@n1" in executed or "A_reload-agent_0@n1" in executed) is reloads
    assert ("A_stop_0@n1" in executed) is not reloads


RELOADABLE = AgentTraits(parameters=("fake", "state"), reloadable=("state",), reloads=True)


def reloaded(rc: int, monitor: str = "") -> bytes:
    history = written("reload-agent", 0, RELOADABLE, 3, rc).replace(f":{rc}:uuid", ":0:uuid") + monitor
    return cib(resources=primitive("A", parameters=PARAMETERS.format("/a")), history=[{"n1": {"A": history}}])


def test_a_reloaded_resource_stays_active_and_its_next_change_is_noticed() -> None:
    monitor = written("monitor", 10_000, RELOADABLE, 4)
    assert not {"A_start_0@n1", "A_start_0@n2"} & plan(reloaded(0)).executed()
    changed = reloaded(0, monitor).replace(b'value="/a"', b'value="/b"')
    assert "A_reload-agent_0@n1" in plan(changed).executed()


def test_a_failed_reload_causes_a_restart() -> None:
    assert {"A_stop_0@n1"} <= plan(reloaded(1, written("monitor", 10_000, RELOADABLE, 2))).executed()


@pytest.mark.parametrize(("rc", "executed"), [(0, set()), (1, {"A_demote_0@n2", "A_stop_0@n2"})])
def test_reloading_a_promoted_instance_promotes_no_other(rc: int, executed: set[str]) -> None:
    """This also holds before its monitor has reported, and if it has no monitor."""
    result = OperationResult(resource=A, operation="reload-agent", interval_ms=0, call_id=7, rc=rc, status="done",
                             user_data="7:1:0:uuid", last_rc_change_s=1_600_000_000, promoted=True)  # fmt: skip
    pairs = [" ".join(f'{name}="{value}"' for name, value in entry.items()) for entry in entries(result, "n2")]
    clone = '<clone id="AS"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    text = cib(
        resources=f"{clone}{primitive('A', monitor_s=0)}</clone>",
        history=[
            {"n1": {"A": operation("A", "start", "n1")}, "n2": {"A": "".join(f"<lrm_rsc_op {p}/>" for p in pairs)}}
        ],
        transient={"n1": {"master-A": "10"}, "n2": {"master-A": "10"}},
    )
    found = plan(text)
    assert executed <= found.executed() and (rc or not found.executed())
