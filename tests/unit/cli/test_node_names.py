# SPDX-License-Identifier: GPL-2.0-or-later
"""Node names are stored in lower case, but the tools accept any case, such as that of `uname -n`."""

from __future__ import annotations

import contextlib
from types import SimpleNamespace

import pytest

from ha.cli.compat import attrd_updater, crm_attribute
from ha.client.editing import transient


def test_attrd_gets_the_node_in_lower_case(monkeypatch: pytest.MonkeyPatch) -> None:
    assert attrd_updater.parser().parse_args(["-n", "x", "-U", "1", "-N", "Alpha"]).node == "alpha"
    nodes: list[str] = []
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.setenv("OCF_RESKEY_CRM_meta_on_node", "alpha")
    attrd = SimpleNamespace(new_request_id=lambda: "1")

    def update(link, request, timeout_ms, **options):
        nodes.append(request.node)

    monkeypatch.setattr(transient.Connection, "open", lambda *arguments, **options: contextlib.nullcontext(attrd))
    monkeypatch.setattr(transient, "update", update)
    assert crm_attribute.main(["-N", "Alpha", "-l", "reboot", "-n", "x", "-v", "1"]) == 0
    assert nodes == ["alpha"]
