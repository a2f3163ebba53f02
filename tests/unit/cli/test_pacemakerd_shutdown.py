# SPDX-License-Identifier: GPL-2.0-or-later
"""`pacemakerd --shutdown` acts on this node only."""

from __future__ import annotations

from ha.cli.compat import pacemakerd


def test_a_shutdown_for_another_cluster_is_refused(monkeypatch, capsys, short_path) -> None:
    monkeypatch.setenv("CIB_port", "9999")
    assert pacemakerd.main(["--shutdown", "--root", str(short_path)]) == 102
    assert "unset CIB_port" in capsys.readouterr().err
