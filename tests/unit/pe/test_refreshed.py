# SPDX-License-Identifier: GPL-2.0-or-later
"""The dependents of a refreshed resource are not stopped before its probe has ended."""

from __future__ import annotations

import pytest

from tests.unit.pe.small_cib import DUMMY, absent, cib, operation, plan, primitive, running

GROUP = f'<group id="site">{primitive("ip")}{primitive("fs")}</group>'
AFTER = '<rsc_order id="after" first="site" then="web"/>'
PROBE, STOP = "fs_monitor_0@n1", "web_stop_0@n2"
PROMOTABLE = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
ERASED = ""
IN_FLIGHT = operation("fs", "monitor", "n1", rc=193, more='crm-debug-origin="under-way"').replace(
    'op-status="0"', 'op-status="-1"'
)


def graph(fs=ERASED, web="", constraints=AFTER, **more):
    history = [running("ip", "n1"), absent("ip", ["n2"]), {"n1": {"fs": fs}}, absent("fs", ["n2"])]
    history += [running("web", "n2"), absent("web", ["n1"]), {"n2": {"web": web}}]
    text = cib(resources=GROUP + primitive("web"), constraints=constraints, history=history, **more)
    return plan(text.replace(b"<node_state ", b'<node_state crm-debug-origin="join" '))


@pytest.mark.parametrize("fs", [ERASED, IN_FLIGHT], ids=["erased", "in flight"])
def test_the_stop_of_a_dependent_waits_for_the_probe(fs):
    assert graph(fs).is_after(STOP, PROBE)


def test_it_waits_for_the_last_probe_of_an_anonymous_clone():
    """The entry of a probe in flight names no instance, and the first free one may then be found on another node."""
    constraints = (
        '<rsc_location id="lead" rsc="disks" role="Promoted" node="n1" score="100"/>'
        '<rsc_order id="after" first="disks" first-action="promote" then="web" then-action="start"/>'
    )
    history = [{"n1": {"fs": IN_FLIGHT}}, running("fs", "n2"), running("web", "n1"), absent("web", ["n2"])]
    resources = f'<clone id="disks">{PROMOTABLE}{primitive("fs")}</clone>{primitive("web")}'
    planned = plan(cib(resources=resources, constraints=constraints, history=history))
    assert planned.is_after("web_stop_0@n1", "fs:1_monitor_0@n1")


def test_a_failed_dependent_is_stopped_at_once():
    failure = operation("web", "monitor", "n2", interval_ms=10_000, rc=1, call=3, name="web_last_failure_0")
    assert not graph(web=failure).is_after(STOP, PROBE)


def test_an_unrelated_resource_is_stopped_at_once():
    ban = '<rsc_location id="ban" rsc="web" node="n2" score="-INFINITY"/>'
    assert not graph(constraints=ban).is_after(STOP, PROBE)


def test_nothing_waits_without_quorum():
    assert not graph(quorum=False).is_after(STOP, PROBE)


# A refresh on a remote node whose connection was on a node that is lost -----------------------------------------------

REMOTE = 'class="ocf" provider="pacemaker" type="remote"'
UNMANAGED = '<meta_attributes id="r1-m"><nvpair id="r1-m-u" name="is-managed" value="false"/></meta_attributes>'
AFTER_BANNED = (
    '<rsc_location id="nowhere" rsc="ip" node="n2" score="-INFINITY"/>'
    '<rsc_location id="nor-here" rsc="ip" node="r1" score="-INFINITY"/><rsc_order id="link" first="ip" then="r1"/>'
)
ON_N2 = '<rsc_location id="home" rsc="{}" node="n2" score="100" role="{}"/>'


def after_loss_of_connection(service, history, meta, constraints):
    connection = f'<primitive id="r1" {REMOTE}>{meta}</primitive>'
    history = [history, {"n1": {"r1": operation("r1", "start", "n1")}}, absent("r1", ["n2"]), absent("ip", ["n2"])]
    text = cib(
        resources=connection + primitive("ip") + service, constraints=constraints, history=history, lost=["n1"],
        options={"stonith-enabled": "true", "stonith-watchdog-timeout": "10s", "have-watchdog": "true"},
    )  # fmt: skip
    remote = (
        '<node_state id="r1" uname="r1" remote_node="true" in_ccm="true" session="s" crm-debug-origin="join">'
        '<lrm id="r1"><lrm_resources><lrm_resource id="fs" class="ocf" provider="heartbeat" type="Dummy"/>'
        "</lrm_resources></lrm></node_state></status>"
    )
    text = text.replace(f'id="r1" {DUMMY}'.encode(), f'id="r1" {REMOTE}'.encode())
    return plan(text.replace(b"</status>", remote.encode()))


@pytest.mark.parametrize(
    ("meta", "constraints"), [("", ""), (UNMANAGED, ""), ("", AFTER_BANNED)], ids=["restored", "unmanaged", "blocked"]
)
@pytest.mark.parametrize("task", ["start", "promote"])
def test_a_resource_that_may_run_on_a_remote_node_waits_for_its_probe_there(task, meta, constraints):
    if task == "start":
        service, history, home = primitive("fs"), absent("fs", ["n2"]), ON_N2.format("fs", "Started")
    else:
        service = f'<clone id="disks">{PROMOTABLE}{primitive("fs")}</clone>'
        history, home = running("fs", "n2"), ON_N2.format("disks", "Promoted")
    planned = after_loss_of_connection(service, history, meta, constraints + home)
    action = f"fs_{task}_0@n2"
    if meta or constraints:
        assert action not in planned.names
    else:
        (probe,) = (name for name in planned.names if name.startswith("fs") and name.endswith("_monitor_0@r1"))
        assert planned.is_after(action, probe)
