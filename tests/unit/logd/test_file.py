# SPDX-License-Identifier: GPL-2.0-or-later
"""The file of a log."""

from ha.logd.io.outlets import File


def test_the_lines_of_an_earlier_logd_are_kept(tmp_path):
    path = tmp_path / "ha-log"
    path.write_text("earlier\n")
    File(path, 0o600).write(("later",))
    assert path.read_text() == "earlier\nlater\n"
