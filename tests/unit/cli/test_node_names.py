# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster has its nodes in lower case; `uname -n`, which agents and people give, may say it otherwise."""

from __future__ import annotations

import contextlib

import pytest

from ha.cli.compat import attrd_updater, crm_attribute


def test_attrd_gets_the_node_in_lower_case(monkeypatch: pytest.MonkeyPatch) -> None:
    assert attrd_updater.parser().parse_args(["-n", "x", "-U", "1", "-N", "Alpha"]).node == "alpha"
    nodes: list[str] = []
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.setattr(crm_attribute, "connect", lambda *arguments: contextlib.nullcontext())
    monkeypatch.setattr(crm_attribute, "_change_transient", lambda attrd, node, options: nodes.append(node))
    assert crm_attribute.main(["-N", "Alpha", "-l", "reboot", "-n", "x", "-v", "1"]) == 0
    assert nodes == ["alpha"]
