# SPDX-License-Identifier: GPL-2.0-or-later
"""A program that requests a fencing waits for as long as a real stonithd works on it."""

from __future__ import annotations

import signal
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import requests
from ha.client.source import workers
from ha.ipc.client import Connection
from ha.stonith.msg import Fenced
from tests.real.support.stonith_node import StonithNode
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

Fencing = tuple[StonithNode, Future[Fenced]]


@pytest.fixture
def fencing(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Fencing]:
    """Yield a pending fencing whose device has a far longer timeout than the request, and holds its answer."""
    monkeypatch.setattr(workers, "PROBE_INTERVAL_MS", 20)
    node = StonithNode(short_path, parameters={"pcmk_off_timeout": "60s"})
    node.switch.released.clear()
    with ThreadPoolExecutor() as pool:
        try:
            node.start()
            result = pool.submit(requests.fence, node.root, "n3", "off", timeout_s=0.001)
            wait_for(lambda: node.switch.orders, "the agent runs")
            yield node, result
        finally:
            node.switch.released.set()
            node.stop()


def test_the_result_comes_long_after_the_timeout(fencing: Fencing) -> None:
    node, result = fencing
    with pytest.raises(TimeoutError):
        result.result(timeout=0.3)
    node.switch.released.set()
    assert result.result(timeout=30).ok


@pytest.mark.parametrize(("number", "code"), [(signal.SIGKILL, Exit.NOT_CONNECTED), (signal.SIGSTOP, Exit.TIMEOUT)])
def test_the_wait_ends_if_stonithd_dies_or_hangs(
    fencing: Fencing, monkeypatch: pytest.MonkeyPatch, number: int, code: int
) -> None:
    node, result = fencing
    assert node.process is not None
    node.process.send_signal(number)
    if number == signal.SIGSTOP:  # a killed process can take longer than this to close its sockets
        monkeypatch.setattr(workers, "ASK_TIMEOUT_MS", 100)
    try:
        with pytest.raises(ClientError, match="n3 may still be fenced") as raised:
            result.result(timeout=30)
    finally:
        node.kill()
    assert raised.value.code == code


def test_the_consequence_is_named_if_stonithd_dies_just_before_a_probe(
    fencing: Fencing, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, result = fencing

    def after_its_death(_link: Connection) -> str:
        node.kill()
        return "probe"

    monkeypatch.setattr(Connection, "new_request_id", after_its_death)
    with pytest.raises(ClientError, match="n3 may still be fenced") as raised:
        result.result(timeout=30)
    assert raised.value.code == Exit.NOT_CONNECTED
