# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha cluster stop` says and asks before a stop that gets a node reset."""

import sys

import click
import pytest

from ha.cli.ha import cluster_stop
from ha.client.errors import ClientError
from ha.client.rehearsal.stop_resets import Resets


@pytest.mark.parametrize(
    ("others", "has_terminal", "options", "stops"),
    [(("n2",), True, [], False), (("n2",), True, ["--yes"], True), (("n2",), False, [], True), ((), True, [], True)],
)
def test_only_a_person_is_asked_and_only_about_another_node(monkeypatch, capsys, others, has_terminal, options, stops):
    stopped = []
    monkeypatch.setattr(cluster_stop, "resets_by_stop", lambda root, leaving: Resets("a node is reset", others))
    monkeypatch.setattr(cluster_stop, "haresources_mode", lambda root: True)
    monkeypatch.setattr(cluster_stop, "can_ask", lambda: has_terminal)
    monkeypatch.setattr(cluster_stop.lifecycle, "is_running", lambda root: True)
    monkeypatch.setattr(cluster_stop.lifecycle, "stop_local", lambda root, **options: stopped.append(root))
    monkeypatch.setattr(sys.stdin, "isatty", lambda: has_terminal)
    monkeypatch.setattr(click, "confirm", lambda text, err: False)
    if stops:
        cluster_stop.stop.main(options, standalone_mode=False)
    else:
        with pytest.raises(ClientError, match="nothing was changed"):
            cluster_stop.stop.main(options, standalone_mode=False)
    assert bool(stopped) == stops and "a node is reset" in capsys.readouterr().err
