# SPDX-License-Identifier: GPL-2.0-or-later
"""crmadmin, crm_node and `ha node` against fake workers, over real sockets."""

from __future__ import annotations

import shutil
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from ha.ccm.msg import GetMembership, Member, MembershipEvent, View, ViewId
from ha.cib.msg import Answer, Query, Version
from ha.cli.compat import crm_node, crmadmin
from ha.cli.ha.node import node as ha_node
from ha.client.plan.edits import by_command
from ha.client.plan.model import PlanError
from ha.client.source.durations import MAX_SECONDS
from ha.client.source.idle import await_idle
from ha.crm.msg import AddNode, Done, GetState, RemoveNode, State
from ha.ipc import codec
from ha.ipc.client import Connection
from ha.ipc.frames import FrameReader, frame
from ha.ipc.hello import PROTOCOL, Hello, Welcome
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.lib.machine import Message
from ha.root import Root
from tests.unit.pe import small_cib

BUSY = iter((True, True))
"""One item for each time that the DC rejects a new node as busy."""

DEADLY: set[type[Message]] = set()
"""A worker dies once on a message of these types, and is restarted immediately."""

NODES = '<nodes><node id="n1" uname="n1"/><node id="7" uname="n2"/></nodes>'


def answer(message: Message) -> Message | None:
    match message:
        case Hello():
            return Welcome(protocol=PROTOCOL, name="w", incarnation="i", node="n1")
        case GetState(node="n9"):
            return State(request_id=message.request_id, node="n9", fsm="", dc="n1")
        case GetState():
            return State(
                request_id=message.request_id, node=message.node or "n1", fsm="S_IDLE", dc="n1", idle=True,
                version=Version(0, 7, 1),
            )  # fmt: skip
        case AddNode(node="n5") if next(BUSY, False):
            return Done(request_id=message.request_id, rc=102, reason="the DC is newly elected; try again")
        case AddNode():
            return Done(request_id=message.request_id, reason=f"node list {message.votes}")
        case RemoveNode(node="n2"):
            return Done(request_id=message.request_id)
        case RemoveNode():
            return Done(request_id=message.request_id, rc=105, reason="there is no node n9")
        case GetMembership():
            view = View(id=ViewId(instance=1, coordinator="c"), members=(Member(node="n1", born_on=1),), quorate=True,
                        votes={"n2": 2, "n1": 1}, node_list=3)  # fmt: skip
            return MembershipEvent(event="NEW_MEMBERSHIP", view=view)
        case Query(xpath=xpath) if xpath.startswith("/cib/configuration/resources"):
            return Answer(request_id=message.request_id, rc=105, reason=f"nothing at {xpath}")
        case Query(xpath="", scope=""):
            whole = f'<cib admin_epoch="0" epoch="7" num_updates="1"><configuration>{NODES}</configuration></cib>'
            return Answer(request_id=message.request_id, xml=whole, version=Version(0, 7, 1))
        case Query():
            return Answer(request_id=message.request_id, xml=NODES, version=Version(0, 7, 1))
    return None


def serve(listener: socket.socket) -> None:
    while True:
        try:
            stream, _ = listener.accept()
        except OSError:
            return  # closed: the test is over
        with stream:
            converse(stream)


def converse(stream: socket.socket) -> None:
    reader = FrameReader(MAX_FRAME_BYTES)
    while data := stream.recv(65536):
        for body in reader.feed(data):
            message = codec.decode(body)
            if type(message) in DEADLY:
                DEADLY.discard(type(message))
                return
            reply = answer(message)
            if reply is not None:
                stream.sendall(frame(codec.encode(reply), MAX_FRAME_BYTES))


@pytest.fixture
def workers(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    root = Path(tempfile.mkdtemp(prefix="ha-"))  # a unix socket's path must be short; pytest's are not
    folder = root / "run/heartbeat"
    folder.mkdir(parents=True)
    monkeypatch.setenv("HA_ROOT", str(root))
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.delenv("CIB_shadow", raising=False)
    listeners = []
    for name in ("crmd", "ccm", "cib"):
        path = folder / f"{name}.sock"
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(path))
        listener.listen()
        threading.Thread(target=serve, args=(listener,), daemon=True).start()
        listeners.append(listener)
    yield root
    for listener in listeners:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()
    shutil.rmtree(root)


@pytest.mark.parametrize(
    ("main", "words", "code", "out"),
    [
        (crmadmin.main, ["-D"], 0, "Designated Controller is: n1\n"),
        (crmadmin.main, ["-q", "-D", "-t", "500"], 0, "n1\n"),
        (crmadmin.main, ["-S", "n2"], 0, "Controller on n2 in state S_IDLE: ok\n"),
        (crmadmin.main, ["-S", "n9"], 102, ""),
        (crmadmin.main, ["-N"], 0, "cluster node: n1 (n1)\ncluster node: n2 (7)\n"),
        (crmadmin.main, ["-N", "remote"], 0, ""),
        (crmadmin.main, ["-N", "wild"], 64, ""),
        (crmadmin.main, ["-B", "-N"], 0, "export n1=n1\nexport n2=7\n"),
        (crmadmin.main, ["-D", "-t", "soon"], 64, ""),
        (crmadmin.main, ["-P"], 102, ""),
        (crm_node.main, ["-n"], 0, "n1\n"),
        (crm_node.main, ["-i"], 0, "1\n"),
        (crm_node.main, ["-l"], 0, "1 n1 member\n7 n2 lost\n"),
        (crm_node.main, ["-p"], 0, "n1\n"),
        (crm_node.main, ["-q"], 0, "1\n"),
        (crm_node.main, ["-N", "7"], 0, "n2\n"),
        (crm_node.main, ["-N", "8"], 68, ""),
        (crm_node.main, ["--force", "--remove", "n2"], 0, ""),
        (crm_node.main, ["-f", "-R", "n9"], 105, ""),
    ],
)
def test_the_output_and_exit_code_of_each_command(
    workers: Path,
    capsys: pytest.CaptureFixture[str],
    main: Callable[[list[str]], int],
    words: list[str],
    code: int,
    out: str,
) -> None:
    assert main(words) == code
    printed = capsys.readouterr()
    assert printed.out == out
    assert bool(printed.err) == bool(code)


@pytest.mark.parametrize(
    ("words", "code", "text"),
    [
        (["list"], 0, "n1  1 vote   member\nn2  2 votes  away\nnode list 3, agreed while the cluster ran; with quorum"),
        (["add", "N4", "--votes", "2"], 0, "n4 is a node of the cluster (node list 2)\n"),
        (["add", "n5"], 0, "n5 is a node of the cluster (node list 1)\n"),
        (["add", "n6"], 0, "run `ha node delete n6`, and then: ha cluster add-node n6=ADDRESS\n"),
        (["delete", "n2", "n9"], 105, "n2 is deleted\nha node: n9: there is no node n9\n"),
    ],
)
def test_ha_node_changes_and_lists_the_nodes(workers: Path, words: list[str], code: int, text: str) -> None:
    result = CliRunner().invoke(ha_node, words)
    assert result.exit_code == code
    assert text in result.output


def test_waiting_for_an_idle_cluster_survives_a_worker_crash(workers: Path) -> None:
    DEADLY.add(GetState)
    assert await_idle(Root.choose(str(workers)), time.monotonic() + 60)
    assert not DEADLY


@pytest.mark.usefixtures("isolated")
def test_a_plan_does_not_change_the_running_cluster(workers: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """A planned command that ignores CIB_file would otherwise remove n2."""
    crm_node_at_work = "import sys; from ha.cli.compat.crm_node import main; sys.exit(main(sys.argv[1:]))"
    by_command(small_cib.cib(), [sys.executable, "-c", crm_node_at_work, "-n"])
    without_file = ["env", "--unset=CIB_file", sys.executable]
    with pytest.raises(PlanError, match="exit code 102"):
        by_command(small_cib.cib(), [*without_file, "-c", crm_node_at_work, "-f", "-R", "n2"])
    assert "not available under 'ha plan'" in capfd.readouterr().err


def test_ha_node_without_a_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HA_ROOT", "/nonexistent/ha")
    for words in (["list"], ["add", "n4"]):
        assert CliRunner().invoke(ha_node, words).exit_code == 102


@pytest.mark.parametrize(("main", "words"), [(crmadmin.main, ["-D"]), (crmadmin.main, ["-N"]), (crm_node.main, ["-l"])])
def test_the_commands_report_that_no_cluster_is_running(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    main: Callable[[list[str]], int],
    words: list[str],
) -> None:
    monkeypatch.setenv("HA_ROOT", "/nonexistent/ha")
    monkeypatch.delenv("CIB_file", raising=False)
    assert main(words) == 102
    assert "not running" in capsys.readouterr().err


@pytest.mark.parametrize(("given", "ms"), [("1", 1000), ("500ms", 500), ("2min", 120_000), ("0", MAX_SECONDS * 1000)])
def test_the_timeout_of_crmadmin_is_in_seconds(
    workers: Path, monkeypatch: pytest.MonkeyPatch, given: str, ms: int
) -> None:
    waits, ask = [], Connection.ask
    monkeypatch.setattr(Connection, "ask", lambda self, request, wait: waits.append(wait) or ask(self, request, wait))
    assert crmadmin.main(["-D", "-t", given]) == 0
    assert waits[-1] == ms
