# SPDX-License-Identifier: GPL-2.0-or-later
"""All of Debian's fence agents are registered and tested. Those that need no hardware also fence a node."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.real.programs import fence_agents


def test_every_agent_is_registered_and_tested(short_path: Path) -> None:
    names = fence_agents.agents()
    if len(names) < 10:
        pytest.skip("Debian's fence-agents are not installed")
    if subprocess.run([*fence_agents.WITHOUT_NETWORK, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to create a user namespace and a network namespace")
    drills = fence_agents.drill_all(names, short_path)
    assert sorted([*drills, "fence_watchdog"]) == names, "fence_watchdog is never called"
    for name, drill in drills.items():
        assert drill.checks, name
        assert all(check.ok or check.remedy for check in drill.checks), name


@pytest.mark.parametrize("agent", sorted(fence_agents.EXERCISES))
def test_agents_that_need_no_hardware_fence_a_node(short_path: Path, agent: str) -> None:
    if not (fence_agents.AGENTS / agent).exists():
        pytest.skip(f"{agent} is not installed")
    tools = fence_agents.NEEDS.get(agent, ())
    missing = [tool for tool in tools if not shutil.which(tool, path="/usr/sbin:/usr/bin:/sbin:/bin")]
    if missing:
        pytest.skip(f"{agent} needs {', '.join(missing)}")
    assert fence_agents.exercise(agent, short_path).device == "power"
