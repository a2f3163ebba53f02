# SPDX-License-Identifier: GPL-2.0-or-later
"""The file that carries a memo to the worker's next run."""

from ha.corosync.io.memos import MemoFile
from ha.corosync.model.api import Memo
from ha.root import Root

MEMO = Memo("life", 5, (1, 2))


class Loop:
    worker = "ccm"

    def __init__(self, folder):
        self.root, self.notes = Root(str(folder)), []

    def now(self):
        return 0

    def note(self, level, text):
        self.notes.append(text)


def test_the_next_run_finds_a_memo_until_it_is_withdrawn(tmp_path):
    loop = Loop(tmp_path)
    loop.root.run_dir.mkdir(parents=True)
    for memo in (None, MEMO, None):
        MemoFile(loop).write(memo)
        assert MemoFile(loop).read() == memo
    assert loop.notes == []


def test_a_failing_write_is_logged_once_and_a_damaged_memo_is_ignored(tmp_path):
    loop = Loop(tmp_path)
    file = MemoFile(loop)
    file.write(MEMO)
    file.write(MEMO)
    loop.root.run_dir.mkdir(parents=True)
    (loop.root.run_dir / "ccm-memo.json").write_bytes(b'{"life": "\xff')
    assert file.read() is None
    assert [note.split()[0] for note in loop.notes] == ["cannot", "ignoring"]
