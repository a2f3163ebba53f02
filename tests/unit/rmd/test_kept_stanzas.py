# SPDX-License-Identifier: GPL-2.0-or-later
"""A takeover or reload succeeds while a stanza is being edited."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from ha.lib import whole_file
from ha.lib.directives import ConfigError
from ha.rmd.daemon import _read_stanzas
from ha.rmd.io.config_check import verify
from ha.rmd.io.directories import DirectoryError
from ha.root import Root

STANZA = "[program:x]\ncommand=/bin/true\n"


def node(tmp_path: Path) -> Root:
    root = Root(str(tmp_path))
    for folder in (root.supervisor_dir, root.run_dir, root.log_dir):
        folder.mkdir(parents=True)
    (root.supervisor_dir / "x.conf").write_text(STANZA)
    return root


@pytest.mark.parametrize("takeover", [False, True])
def test_an_editor_lock_file_is_not_read_as_a_stanza(tmp_path: Path, takeover: bool) -> None:
    root = node(tmp_path)
    (root.supervisor_dir / ".#x.conf").symlink_to("root@host.4711:1700000000")  # Emacs
    _read_stanzas(root, foreground=True, takeover=takeover)
    assert [kept.name for kept in (root.run_dir / "stanzas").iterdir()] == ["x.conf"]
    (root.supervisor_dir / "x.conf").write_text("[program:x\n")
    if takeover:
        assert str(root.run_dir / "stanzas") in _read_stanzas(root, foreground=True, takeover=True).read_text()


def test_a_reload_is_refused_on_a_read_only_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The new image would exit immediately, and so would apphbd when it replaces rmd."""
    root = node(tmp_path)
    verify(root)
    monkeypatch.setattr(os, "access", lambda *arguments: False)
    with pytest.raises(DirectoryError, match="not writable"):
        verify(root)


def test_rmd_is_replaced_even_if_the_run_directory_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = node(tmp_path)
    configuration = _read_stanzas(root, foreground=True, takeover=False)

    def no_room(*arguments: object, **keywords: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(whole_file, "replace", no_room)
    assert _read_stanzas(root, foreground=True, takeover=True) == configuration
    assert str(root.supervisor_dir) in configuration.read_text()
    with pytest.raises(ConfigError, match=f"cannot write in {root.run_dir}: No space left on device"):
        verify(root)
