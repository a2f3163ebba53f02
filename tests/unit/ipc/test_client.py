# SPDX-License-Identifier: GPL-2.0-or-later
"""A request sent while a worker is being restarted reaches the new worker, and a rejected one gives the reason."""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.attrd.msg import UpdateAttribute, Updated
from ha.client.source.attributes import change
from ha.ipc import codec
from ha.ipc.client import MAX_RESENDS, Connection, Gone, NotConnected, Rejected
from ha.ipc.frames import FrameReader, frame
from ha.ipc.hello import PROTOCOL, Refused, Welcome
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.lib.machine import Message
from ha.root import Root

WELCOME = Welcome(protocol=PROTOCOL, name="attrd", node="n1", incarnation="i")


def listen(root: Root, worker: str) -> socket.socket:
    """Listen on the worker's socket, replacing any old one atomically, as a worker does."""
    path = Path(root.socket_address(worker))
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_suffix(".new")
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.settimeout(20)
    listener.bind(str(new))
    listener.listen()
    new.replace(path)
    return listener


def welcome_one(listener: socket.socket) -> None:
    stream, _ = listener.accept()
    with stream:
        stream.recv(4096)
        stream.sendall(frame(codec.encode(WELCOME), MAX_FRAME_BYTES))


def test_connecting_to_a_frozen_worker_is_retried_with_its_successor(short_path: Path) -> None:
    root = Root.choose(short_path)
    frozen = listen(root, "attrd")

    def replace() -> None:
        stream, _ = frozen.accept()  # and does not read
        frozen.close()
        stream.close()
        with listen(root, "attrd") as successor:
            welcome_one(successor)

    worker = threading.Thread(target=replace)
    with listen(root, "rmd"):
        worker.start()
        with Connection.open(root, "attrd", program="test") as attrd:
            assert attrd.node == "n1"
        worker.join()


def messages(stream: socket.socket) -> Iterator[Message]:
    reader = FrameReader(MAX_FRAME_BYTES)
    while data := stream.recv(4096):
        for body in reader.feed(data):
            yield codec.decode(body)


def serve(root: Root, listener: socket.socket, lives: list[str], heard: list[str]) -> None:
    """Act as a worker and its successors. Each receives one request, and then "dies" or "answers" as `lives` says."""
    for number, life in enumerate(lives, 1):
        stream, _ = listener.accept()
        with stream, listener:
            requests = messages(stream)
            next(requests)
            stream.sendall(frame(codec.encode(WELCOME), MAX_FRAME_BYTES))
            request = next(requests)
            assert isinstance(request, UpdateAttribute)
            heard.append(request.request_id)
            if life == "answers":
                stream.sendall(frame(codec.encode(Updated(request_id=request.request_id)), MAX_FRAME_BYTES))
        if number < len(lives):
            listener = listen(root, "attrd")


def ask_mortals(root: Root, lives: list[str], value: str) -> tuple[object, list[str]]:
    """Send one request to such workers. Return the answer or error text, and the request ids that they received."""
    heard: list[str] = []
    worker = threading.Thread(target=serve, args=(root, listen(root, "attrd"), lives, heard))
    with listen(root, "rmd"):
        worker.start()
        with Connection.open(root, "attrd", program="test") as attrd:
            request = UpdateAttribute(request_id=attrd.new_request_id(), name="a", value=value)
            try:
                answer: object = change(attrd, request, 5_000)
            except NotConnected as error:
                answer = str(error)
        worker.join()
    return answer, heard


def test_the_request_is_resent_to_the_successor(short_path: Path) -> None:
    answer, heard = ask_mortals(Root.choose(short_path), ["dies", "dies", "answers"], value="5")
    assert isinstance(answer, Updated)
    assert heard == [answer.request_id] * 3


def test_resends_are_limited_if_every_worker_dies(short_path: Path) -> None:
    answer, _ = ask_mortals(Root.choose(short_path), ["dies"] * (1 + MAX_RESENDS), value="5")
    assert "closed the connection" in str(answer)


@pytest.mark.parametrize("value", ["value++", "a+=3"])
def test_a_non_idempotent_request_is_not_resent(short_path: Path, value: str) -> None:
    answer, _ = ask_mortals(Root.choose(short_path), ["dies"], value=value)
    assert "is not known" in str(answer)


def test_connecting_fails_at_once_if_no_daemon_runs(short_path: Path) -> None:
    root = Root.choose(short_path)
    listen(root, "attrd").close()
    listen(root, "rmd").close()
    with pytest.raises(NotConnected, match="not running"):
        Connection.open(root, "attrd", program="test", timeout_ms=10**9)


def closed_after(*last_messages):
    """Return a connection whose worker has sent these messages and closed it, with a request unread."""
    ours, theirs = socket.socketpair()
    with theirs:
        theirs.sendall(frame(codec.encode(WELCOME), MAX_FRAME_BYTES))
        link = Connection(ours, 5_000, "test", "attrd")
        link.send(UpdateAttribute(request_id="1", name="a", value="5"))
        for message in last_messages:
            theirs.sendall(frame(codec.encode(message), MAX_FRAME_BYTES))
    return link


@pytest.mark.parametrize("earlier", [(), (Updated(request_id="0"),)])
def test_a_request_after_a_rejected_one_fails_with_the_reason(earlier):
    with closed_after(*earlier, Refused(reason="only root")) as link, pytest.raises(Rejected, match="only root"):
        link.send(UpdateAttribute(request_id="2", name="a", value="5"))


def test_a_failed_request_keeps_the_answers_of_a_dead_worker():
    with closed_after(Updated(request_id="0")) as link:
        with pytest.raises(Gone):
            link.send(UpdateAttribute(request_id="2", name="a", value="5"))
        assert link.receive(5_000) == Updated(request_id="0")
