# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster backup` on a stopped cluster of one node."""

from click.testing import CliRunner

from ha.cli.ha.root_group import main
from tests.unit.backup.machines import Machines


def test_a_dry_run_lists_the_files_and_writes_no_backup(short_path):
    old = Machines(short_path).with_cluster()
    old.write("n1", "/etc/ha.d/ha.cf", f"node n1\nucast lo 127.0.0.1:{old.ports['n1']}\n")
    line = ["cluster", "backup", str(short_path / "file"), "--dry-run", "--root", old.roots["n1"].prefix]
    result = CliRunner().invoke(main, line, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    assert "/etc/ha.d/authkeys" in result.output
    assert not (short_path / "file").exists()
