# SPDX-License-Identifier: GPL-2.0-or-later
"""The spare is a fork of rmd that waits to become the next worker. It saves time, and nothing depends on it."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest

from tests.real.support.rmd_node import Node, alive, stat_of, title_of, titles_below
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.real

BEATING = {"command": "tests.real.support.workers:beating"}


def spare_of(node: Node) -> int:
    def found() -> list[int]:
        return [pid for pid, title in titles_below(node.rmd_pid or 0).items() if title == "ha-spare n1"]

    (spare,) = wait_for(found, "there is a spare")
    return spare


def replace(node: Node, worker: str) -> int:
    former = node.pid(worker)
    os.kill(former, signal.SIGKILL)
    return node.await_replacement(worker, former)


def descriptors_of(pid: int) -> int:
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


def test_the_spare_replaces_any_dead_worker_and_a_new_spare_is_forked() -> None:
    with Node({"one": BEATING}).start() as node:
        descriptors = descriptors_of(node.pid("one"))
        for worker in ("one", "apphbd"):
            spare = spare_of(node)
            assert replace(node, worker) == spare
            assert title_of(spare) == f"ha-{worker} n1"
        assert descriptors_of(node.pid("one")) == descriptors
        wait_for(lambda: node.log("one").count("one starts") == 2, "its output is the worker's")


def test_an_apphbd_that_was_the_spare_takes_the_place_of_rmd() -> None:
    with Node({"one": BEATING}).start() as node:
        spare_of(node)
        apphbd, rmd, spare = replace(node, "apphbd"), node.rmd_pid, spare_of(node)
        assert rmd is not None
        os.kill(rmd, signal.SIGKILL)
        wait_for(lambda: node.rmd_pid == apphbd, "it is the new rmd")
        wait_for(lambda: not alive(spare), "the spare of the former one has ended")


def test_a_spare_stopped_by_sigstop_is_still_used() -> None:
    with Node({"one": BEATING}).start() as node:
        spare = spare_of(node)
        os.kill(spare, signal.SIGSTOP)
        wait_for(lambda: stat_of(spare)[0] == "T", "it stands still")
        assert replace(node, "one") == spare


def test_a_dead_spare_is_skipped_and_replaced() -> None:
    with Node({"one": BEATING}).start() as node:
        spare = spare_of(node)
        os.kill(spare, signal.SIGKILL)
        wait_for(lambda: not alive(spare), "it has ended")
        assert spare not in (replace(node, "one"), spare_of(node))


def test_the_spare_is_not_used_for_a_worker_whose_stanza_is_newer() -> None:
    with Node({"one": BEATING}).start() as node:
        spare, former = spare_of(node), node.pid("one")
        node.remove_stanza("one")
        node.add_stanza("one", {**BEATING, "environment": 'NEWS="yes"'})
        node.supervisorctl("update")
        assert node.await_replacement("one", former) != spare
