# SPDX-License-Identifier: GPL-2.0-or-later
"""Which of an agent's lines explains a result, and what the status, a plan and `ha explain` make of failures."""

import pytest
from lxml import etree

from ha.cib.language.history import message_of
from ha.client.plan.prediction import predict
from ha.client.status.from_cib import status_of
from ha.crm.model.history import entries
from ha.lrm.model.classes import MAX_OUTPUT_LENGTH, agent_message
from ha.lrm.msg import OperationResult, Resource
from ha.pe.view import view_of
from tests.unit.cli.test_explain import commands, said
from tests.unit.pe.small_cib import NOW, absent, cib, operation, primitive

LOG = "Jan 04 21:03:53  IPaddr2(vip)[24615]:    "
REASON = "[findif] failed"
ENDING = f"ocf-exit-reason:{REASON}\n{LOG}ERROR: {REASON}"
NO_DEVICE = 'Invalid interface name [eth9]: Device "eth9" does not exist.'
MOUNT = "mount: /srv: special device /dev/vdb does not exist."


@pytest.mark.parametrize(
    ("output", "message"),
    [
        (f"{LOG}ERROR: earlier\n{LOG}ERROR: {NO_DEVICE}\n{ENDING}", NO_DEVICE),
        (f"{MOUNT}\n       dmesg(1) may have more information after failed mount system call.\n{ENDING}", MOUNT),
        (ENDING, ""),
        (f"{LOG}INFO: unknown is fine\n{LOG}WARNING: cannot be helped\n{ENDING}", ""),
        (f"key = hunter22\n+ login hunter22 || echo failed\n{ENDING}", ""),
        (f"{LOG}ERROR: earlier\n".ljust(MAX_OUTPUT_LENGTH, "x"), ""),
    ],
    ids=["logged", "printed-by-a-program", "only-the-reason", "lower-levels", "other-output", "cut-off"],
)
def test_the_message_is_the_last_error_that_adds_to_the_exit_reason(output, message):
    assert agent_message(output, REASON) == message


def test_a_password_that_is_not_a_parameter_is_masked_by_its_form():
    message = agent_message(f"{LOG}ERROR: cannot reach pg://app:hunter22@db with password=hunter23", REASON)
    assert "cannot reach" in message and "hunter2" not in message


def recorded(call_id, output, rc=6):
    result = OperationResult(
        resource=Resource("vip", "ocf", "IPaddr2", "heartbeat"),
        operation="start",
        interval_ms=0,
        call_id=call_id,
        rc=rc,
        status="done",
        exit_reason=REASON if rc else "",
        output=output,
    )
    return entries(result, "n1")[0]


def test_the_exit_reason_stays_as_it_is_and_a_message_ends_with_its_result():
    entry = etree.Element("lrm_rsc_op", recorded(1, f"{LOG}ERROR: {NO_DEVICE}\n{ENDING}"))
    assert (entry.get("exit-reason"), message_of(entry)) == (REASON, NO_DEVICE)
    entry.attrib.update(recorded(2, ENDING))  # the DC merges, also one of an earlier release
    assert message_of(entry) == ""
    assert "agent-message" not in recorded(3, f"{LOG}ERROR: harmless", rc=0)


def not_configured(parameters=""):
    """Return a CIB in which the start of `a` has failed on n1 with the code that bans it from every node."""
    failures = operation("a", "start", "n1", rc=6, name="a_last_failure_0") + operation("a", "stop", "n1", call=2)
    return cib(
        resources=primitive("a", parameters=parameters),
        history=[{"n1": {"a": failures}}, absent("a", ["n2"])],
        transient={"n1": {"fail-count-a#start_0": "INFINITY", "last-failure-a#start_0": "1600000000"}},
    )


def test_the_plan_for_a_corrected_parameter_has_the_start_that_follows_the_forgotten_failure():
    assert predict(not_configured(), NOW).steps == ()
    corrected = '<instance_attributes id="i"><nvpair id="nic" name="nic" value="eth0"/></instance_attributes>'
    steps = predict(not_configured(corrected), NOW).steps
    assert [(step.transition, step.operation) for step in steps if not step.is_minor] == [(1, "start")]


def test_a_failure_that_bans_every_node_is_cleaned_up_on_all():
    assert commands(said(not_configured()))[0] == "ha resource cleanup a"


def test_a_clone_without_a_promoted_instance_has_the_reasons_of_its_agents():
    promotable = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    failed = operation("a", "promote", "n1", rc=1, name="a_last_failure_0", more='exit-reason="the disk is full"')
    degraded = operation("a", "monitor", "n2", interval_ms=10_000, rc=190, call=2, more='exit-reason="no WAL"')
    history = {
        "n1": {"a": failed + operation("a", "start", "n1", call=4)},
        "n2": {"a": operation("a", "start", "n2") + degraded},
    }
    text = cib(resources=f'<clone id="db">{promotable}{primitive("a")}</clone>', history=[history])
    (problem,) = (each for each in status_of(view_of(text, NOW)).problems if each.code == "not-promoted")
    assert problem.text == (
        "no instance of db is promoted; on n1: the promotion failed: the disk is full; on n2: the agent reports: no WAL"
    )
    assert "  cause: on n1: promote of a failed: the disk is full" in said(text, "db", None)


def test_the_remedy_for_an_offline_node_begins_with_its_power():
    status = status_of(view_of(cib(nodes=("n1", "n2", "n3"), down=["n3"]), NOW))
    remedy = next(each.remedy for each in status.problems if each.subjects == ("n3",))
    assert "power on n3 if necessary; if the cluster does not start at boot, run there: ha cluster start" in remedy
