# SPDX-License-Identifier: GPL-2.0-or-later
"""Asserts that the checks of readiness find nothing in a healthy cluster, such as that of a recipe in the manual."""

from __future__ import annotations

import json
from typing import Any

from tests.lab.hosts import Host, wait_until

TIMEOUT_S = 120


def assert_no_false_alarm(host: Host) -> None:
    """Run the drill and this node's configuration check, and wait for an idle status without a readiness warning.

    The wait is for replicas, whose agents raise their promotion scores only in a later monitor.
    """

    def answer(command: str) -> Any:
        done = host.run(f"ha {command} --output-as json", check=False, timeout=TIMEOUT_S)
        assert done.stdout, f"ha {command}: {done.stderr}"
        return json.loads(done.stdout)

    def is_quiet() -> bool:
        status = answer("status")
        warnings = [each["text"] for each in status["problems"] if each.get("check") == "readiness"]
        print(f"{host}: {status['verdict']}, with the warnings {warnings}, and unchecked: {status['unchecked']}")
        return not warnings and status["verdict"] != "busy"

    drill = answer("resource drill")
    assert drill["results"] and not drill["problems"] and not drill["failed_nodes"], drill
    answer("config check")
    wait_until(is_quiet, TIMEOUT_S, every=1, what="a status without a readiness warning")
