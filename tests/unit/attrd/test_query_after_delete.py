# SPDX-License-Identifier: GPL-2.0-or-later
"""What `attrd_updater --query` makes of attrd's answer if a node has no value."""

import contextlib
from types import SimpleNamespace

import pytest

from ha.cli.compat import attrd_updater
from tests.unit.attrd.test_attrd import cluster, update


@pytest.mark.parametrize(
    ("provider", "name", "is_empty"),
    [
        ("heartbeat", "deleted", True),
        ("pacemaker", "deleted", True),
        ("heartbeat", "elsewhere", True),
        ("heartbeat", "unknown", False),
        ("own", "deleted", False),
        ("", "elsewhere", False),
    ],
)
def test_only_stock_agents_get_an_empty_value(provider, name, is_empty, monkeypatch, capsys):
    world = cluster("n1", "n2")
    world.ask("n1", update("a", "deleted", "1", "n1"))
    world.ask("n1", update("b", "deleted", None, "n1"))
    world.ask("n1", update("c", "elsewhere", "1", "n2"))

    def ask(request, _timeout_ms):
        world.say("n1", request)
        return world.nodes["n1"].answers[-1]

    attrd = SimpleNamespace(node="n1", new_request_id=lambda: "q", ask_with_retry=ask)
    monkeypatch.setattr(attrd_updater.Connection, "open", lambda *_, **__: contextlib.nullcontext(attrd))
    monkeypatch.setenv("OCF_RESOURCE_PROVIDER", provider)
    code = attrd_updater.main(["--query", "-n", name, "-N", "n1"])
    expected = (0, f'name="{name}" host="n1" value=""\n') if is_empty else (105, "")
    assert (code, capsys.readouterr().out) == expected
