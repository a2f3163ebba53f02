# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha cluster stop` prints before a stop that gets a node reset."""

import pytest

from ha.cli.ha import cluster_stop
from ha.client.rehearsal.stop_resets import Resets


@pytest.mark.parametrize("others", [("n2",), ()])
def test_the_warning_comes_before_the_stop(monkeypatch, capsys, others):
    printed = []
    monkeypatch.setattr(cluster_stop, "resets_by_stop", lambda root, leaving: Resets("a node is reset", others))
    monkeypatch.setattr(cluster_stop, "haresources_mode", lambda root: True)
    monkeypatch.setattr(cluster_stop.lifecycle, "needs_stop", lambda root: True)
    monkeypatch.setattr(cluster_stop.lifecycle, "stop_local", lambda root, **_: printed.append(capsys.readouterr().err))
    cluster_stop.stop.main([], standalone_mode=False)
    assert len(printed) == 1 and "a node is reset" in printed[0]
