# SPDX-License-Identifier: GPL-2.0-or-later
"""The node that runs a roll, which another node rolls. The real server's output is replayed to the real client."""

import os
import signal

import msgspec
import pytest

from ha.admin.kit.lock import Holder
from ha.admin.roll.handover import Handover, Request
from ha.admin.roll.job import Job
from ha.admin.roll.steps import Event
from ha.admin.roll.successor import Node, print_event
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.ssh import Login
from ha.root import Root
from tests.unit.roll.shell import HANGS

JOB = Job(("echo", "it's $HOME", "%s\\n"), reboot=True)
HOLDER = Holder(0, "token", "ha cluster roll", "n1", 1)
REQUEST = msgspec.json.encode(Request("n1", JOB, HOLDER))
EVENTS = [Event("n1", '{"failure": null}', "output"), Event("n1", "rebooting", "reboot"), Event("n1", "done", "done")]
SERVER = "ha cluster finish-roll"


class Successor(Node):
    def __init__(self, steps):
        self._steps = steps

    def serve(self, request):
        return self._steps(request, print_event)


class Lock:
    holder = HOLDER
    is_held = True

    def release(self):
        self.is_held = False


@pytest.fixture(autouse=True)
def _own_signals():
    handlers = {number: signal.getsignal(number) for number in (signal.SIGHUP, signal.SIGPIPE)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


@pytest.fixture
def served(capfdbinary):
    def output(failure=None, events=EVENTS, result=None):
        def take(request, report):
            for event in events:
                report(event)
            if failure is not None:
                raise failure
            return result

        reply = Successor(take).answer(REQUEST)
        return b"Welcome!" + capfdbinary.readouterr().out + reply.encode()

    return output


@pytest.fixture
def handover(shell):
    return Handover(shell)


def test_the_successor_is_the_first_node_that_reaches_this_one(shell, handover):
    shell.let("n2", "ssh -o BatchMode=yes -- n1 true", 255, b"Permission denied\n")
    assert handover.choose(["n2", "n3"]) == "n3"
    shell.endings.append(HANGS)
    with pytest.raises(ClientError, match="n3 cannot reach n1: no answer"):
        handover.choose(["n3"])
    shell.unreachable.add("n3")
    with pytest.raises(ClientError, match=r"n2 cannot reach n1: Permission denied\nn3 cannot reach n1"):
        handover.choose(["n2", "n3"])


def test_a_successor_that_goes_on_must_reach_the_later_nodes_and_be_reached_if_it_is_one(shell, handover):
    shell.let("n2", "ssh -o BatchMode=yes -- n3 true", 255, b"Permission denied\n")
    assert handover.choose(["n2", "n3"], later=["n3"]) == "n3"
    shell.let("n1", "ssh -o BatchMode=yes -- n3 true", 255, b"needs the agent\n")
    with pytest.raises(ClientError, match="n2 cannot reach n3: Permission denied\nn1 cannot reach n3: needs the agent"):
        handover.choose(["n2", "n3"], later=["n3"])


@pytest.mark.parametrize("result", [True, False])
def test_a_successor_that_goes_on_gets_the_lock_and_its_reboots_of_others_are_followed(shell, served, result):
    events, lock, shown = [Event("n3", "rebooting", "reboot"), Event("n3", "done", "done")], Lock(), []
    shell.let("n2", SERVER, prints=served(events=events, result=result))
    shell.root = Root("")
    assert Handover(shell).hand_over("n2", JOB, lock, shown.append, later=["n3"]) == result
    assert shown == events and not lock.is_held
    assert msgspec.json.decode(shell.roots["n2"].path("/input").read_bytes(), type=Request).goes_on


def test_the_successor_uses_the_operators_remote_shell_without_the_forwarded_agent(shell):
    script = shell.roots["n2"].path("/shell")
    script.write_text('echo "$HA_SSH, $HA_SSH_USER, $1, agent: ${SSH_AUTH_SOCK:-none}, sudo: $4"; exit 1')
    shell.login = Login(f"sh {script}", "admin")
    with pytest.raises(ClientError) as refusal:
        Handover(shell).choose(["n2"])
    assert f"sh {script}, admin, admin@n1, agent: none, sudo: sudo" in str(refusal.value)


def test_a_successor_whose_key_is_refused_is_named_with_the_remedy(shell, handover):
    shell.let("n2", "ssh -o BatchMode=yes -- n1 true", 255, b"root@n1: Permission denied (publickey).\n")
    with pytest.raises(ClientError, match=r"n2 cannot reach n1: .*authorized_keys on n1, or set HA_SSH_USER"):
        handover.choose(["n2"])


def test_the_successor_gets_the_whole_job_and_its_progress_is_shown(shell, handover, served):
    shell.let("n2", SERVER, prints=served())
    shown, shell.script_s = [], 5 * JOB.timeout_s  # the timeout is for each step
    assert handover.hand_over("n2", JOB, Lock(), shown.append)
    assert (shown, shell.roots["n2"].path("/input").read_bytes()) == (EVENTS, REQUEST)


def test_the_command_ends_just_before_its_own_machine_reboots(shell, served):
    shell.let("n2", SERVER, prints=served())
    shown = []
    shell.root = Root("")
    assert not Handover(shell).hand_over("n2", JOB, Lock(), shown.append)
    assert shown == EVENTS[:2]


def test_the_successors_failure_is_that_of_the_roll(shell, handover, served):
    shell.let("n2", SERVER, prints=served(ClientError(Exit.TIMEOUT, "stopped at n1", "see ha status")))
    with pytest.raises(ClientError, match="stopped at n1") as failure:
        handover.hand_over("n2", JOB, Lock(), print)
    assert (failure.value.code, failure.value.remedy) == (Exit.TIMEOUT, "see ha status")


def test_a_node_whose_result_has_not_arrived_is_not_done(shell, handover, served):
    shell.let("n2", SERVER, 255, served().rstrip().rpartition(b"\n")[0] + b"\nConnection reset\n")
    with pytest.raises(ClientError, match=r"no result for n1 from n2: .*Connection reset"):
        handover.hand_over("n2", JOB, Lock(), print)


def test_the_successor_goes_on_when_its_connection_is_lost():
    taken = []

    def take(request, report):
        assert signal.SIG_DFL not in map(signal.getsignal, (signal.SIGHUP, signal.SIGPIPE))
        report(EVENTS[1])
        taken.append(request)

    for number in (signal.SIGHUP, signal.SIGPIPE):
        signal.signal(number, signal.SIG_DFL)
    output, (reader, writer) = os.dup(1), os.pipe()
    os.close(reader)
    os.dup2(writer, 1)
    try:
        Successor(take).answer(REQUEST)
    finally:
        os.dup2(output, 1)
        os.close(output)
        os.close(writer)
    assert taken == [Request("n1", JOB, HOLDER)]
