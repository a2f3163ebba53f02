# SPDX-License-Identifier: GPL-2.0-or-later
"""What a verb reports after a change that was not refused. `web` runs on n1."""

from msgspec.structs import replace

from ha.cli.ha.resource import resource
from ha.client import changes, resources
from ha.client.proposals import commit
from ha.crm.msg import GetState
from tests.unit.outages.test_refusing import run
from tests.unit.rehearsal.test_rehearsal import DUMMY

STOPPED = {"web": {**DUMMY, "meta": {"target-role": "Stopped"}}}


def test_a_resource_whose_start_and_stop_fail_is_not_said_to_have_started(start):
    node = start(resources=STOPPED, options={"stonith-enabled": False})
    node.exit_codes |= {"start web": 1, "stop web": 1}
    done = run(node, resource, "start", "web")
    assert done.exit_code == 1 and "started on" not in done.stdout and "of web failed on n1" in done.stderr


def test_each_failure_has_the_commands_prefix(start):
    node = start(resources=STOPPED)
    node.exit_codes["start web"] = 1
    lines = run(node, resource, "start", "web").stderr.splitlines()
    assert len(lines) == 3 and all(each.startswith("ha resource: start of web failed on n") for each in lines)


def test_a_start_that_follows_an_idle_moment_is_no_failure(start, monkeypatch):
    node = start(resources=STOPPED)
    proposal, pauses = resources.start(node.root, ["web"]), []

    def idle_before_the_start(request):
        if isinstance(request, GetState) and not pauses:
            return node.answer(replace(request, node="n1"))  # only a question to the DC lets the cluster act
        return None

    node.on_request = idle_before_the_start
    monkeypatch.setattr(changes.time, "sleep", pauses.append)
    result = commit(node.root, proposal)
    assert not result.failures and [each.after for each in result.placements] == [("n1",)]
