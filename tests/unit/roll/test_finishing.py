# SPDX-License-Identifier: GPL-2.0-or-later
"""The last turn of a roll, which another node takes. The real server's output is replayed to the real client."""

import os
import signal

import msgspec
import pytest

from ha.admin.roll.finishing import Finisher, Request, serve
from ha.admin.roll.job import Job
from ha.admin.roll.turn import Event
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import SSH_VARIABLE
from ha.root import Root
from tests.unit.roll.shell import HANGS

JOB = Job(("echo", "it's $HOME", "%s\\n"), reboot=True)
REQUEST = msgspec.json.encode(Request("n1", JOB))
EVENTS = [Event("n1", '{"failure": null}', "output"), Event("n1", "rebooting", "reboot"), Event("n1", "done", "done")]
SERVER = "ha cluster finish-roll"


@pytest.fixture(autouse=True)
def _own_signals_and_shell(monkeypatch):
    monkeypatch.delenv(SSH_VARIABLE, raising=False)
    handlers = {number: signal.getsignal(number) for number in (signal.SIGHUP, signal.SIGPIPE)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


@pytest.fixture
def served(capfdbinary):
    def output(failure=None):
        def take(request, report):
            for event in EVENTS:
                report(event)
            if failure is not None:
                raise failure

        serve(REQUEST, take)
        return b"Welcome!" + capfdbinary.readouterr().out

    return output


@pytest.fixture
def finisher(shell):
    return Finisher(shell.roots["n1"], shell)


def test_the_finisher_is_the_first_node_that_reaches_this_one(shell, finisher):
    shell.let("n2", "ssh -o BatchMode=yes -- n1 true", 255, b"Permission denied\n")
    assert finisher.choose(["n2", "n3"]) == "n3"
    shell.endings.append(HANGS)
    with pytest.raises(ClientError, match="n3 cannot reach n1: no answer"):
        finisher.choose(["n3"])
    shell.unreachable.add("n3")
    with pytest.raises(ClientError, match=r"n2 cannot reach n1: Permission denied\nn3 .*\nNothing was changed"):
        finisher.choose(["n2", "n3"])


def test_the_finisher_uses_the_operators_remote_shell_without_the_forwarded_agent(shell, finisher, monkeypatch):
    script = shell.roots["n2"].path("/shell")
    script.write_text(f'echo "${SSH_VARIABLE}, agent: ${{SSH_AUTH_SOCK:-none}}"; exit 1')
    monkeypatch.setenv(SSH_VARIABLE, f"sh {script}")
    with pytest.raises(ClientError) as refusal:
        finisher.choose(["n2"])
    assert f"sh {script}, agent: none" in str(refusal.value)


def test_the_finisher_gets_the_whole_job_and_its_progress_is_shown(shell, finisher, served):
    shell.let("n2", SERVER, prints=served())
    shown, shell.script_s = [], 5 * JOB.timeout_s  # the timeout is for each step
    assert finisher.hand_over("n2", JOB, shown.append)
    assert (shown, shell.roots["n2"].path("/input").read_bytes()) == (EVENTS, REQUEST)


def test_the_command_ends_just_before_its_own_machine_reboots(shell, served):
    shell.let("n2", SERVER, prints=served())
    shown = []
    assert not Finisher(Root(""), shell).hand_over("n2", JOB, shown.append)
    assert shown == EVENTS[:2]


def test_the_finishers_failure_is_that_of_the_roll(shell, finisher, served):
    shell.let("n2", SERVER, prints=served(ClientError(Exit.TIMEOUT, "stopped at n1")))
    with pytest.raises(ClientError, match="stopped at n1") as failure:
        finisher.hand_over("n2", JOB, print)
    assert failure.value.code == Exit.TIMEOUT


def test_a_turn_whose_result_has_not_arrived_is_not_done(shell, finisher, served):
    shell.let("n2", SERVER, 255, served().rstrip().rpartition(b"\n")[0] + b"\nConnection reset\n")
    with pytest.raises(ClientError, match=r"no result for n1 from n2: .*Connection reset"):
        finisher.hand_over("n2", JOB, print)


def test_the_finisher_goes_on_when_its_connection_is_lost():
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
        serve(REQUEST, take)
    finally:
        os.dup2(output, 1)
        os.close(output)
        os.close(writer)
    assert taken == [Request("n1", JOB)]
