# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_mon --external-agent calls the program for each new result, with the details in its environment."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.cli.compat.crm_mon import main
from ha.cli.compat.crm_mon.external_agent import ExternalAgent
from ha.pe.core.reading import read
from ha.stonith.msg import FenceEvent
from tests.real.support.waiting import wait_for
from tests.unit.pe.small_cib import NOW, cib, operation, primitive

AGENT = """#!/bin/sh
env | grep ^CRM_notify_ | sort >$CRM_notify_recipient.new
mv $CRM_notify_recipient.new $CRM_notify_recipient
"""


def test_the_agent_is_called_for_a_new_failure_but_not_for_old_results(tmp_path: Path) -> None:
    program = tmp_path / "agent"
    program.write_text(AGENT)
    program.chmod(0o755)
    told = tmp_path / "told"
    agent = ExternalAgent(str(program), str(told))
    started = operation("A", "start", "n1")
    watched = operation("A", "monitor", "n1", interval_ms=10_000, call=2)
    failed = operation("A", "monitor", "n1", interval_ms=10_000, call=3, rc=7)
    for history in (started, started + watched, started + failed):
        text = cib(resources=primitive("A"), history=({"n1": {"A": history}},))
        agent.on_cluster(read(text, NOW))
    wait_for(told.exists, "the agent was called")
    assert told.read_text().splitlines() == [
        "CRM_notify_desc=not running",
        "CRM_notify_node=n1",
        "CRM_notify_rc=7",
        f"CRM_notify_recipient={told}",
        "CRM_notify_rsc=A",
        "CRM_notify_status=0",
        "CRM_notify_target_rc=0",
        "CRM_notify_task=monitor",
    ]


def test_an_agent_that_is_not_executable_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["-1", "--external-agent", str(tmp_path / "absent")]) == 64
    assert "expected an executable file" in capsys.readouterr().err


def test_watch_fencing_reports_a_fencing_that_ended_since_the_last_poll(tmp_path: Path) -> None:
    program = tmp_path / "agent"
    program.write_text(AGENT)
    program.chmod(0o755)
    told = tmp_path / "told"
    agent = ExternalAgent(str(program), str(told))
    old = FenceEvent("n3", "off", "crmd", "n1", "ipmi", "n1", "failed", NOW - 60)
    pending = FenceEvent("n2", "reboot", "crmd", "n1", "ipmi", "n1", "pending", NOW)
    done = FenceEvent("n2", "reboot", "crmd", "n1", "ipmi", "n1", "success", NOW)
    for events in ([old], [pending, old], [done, old]):
        agent.on_fencing_events(events)
    wait_for(told.exists, "the agent was called")
    assert {"CRM_notify_node=n2", "CRM_notify_rc=0", "CRM_notify_task=st_notify_fence"} < set(
        told.read_text().splitlines()
    )
