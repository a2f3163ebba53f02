# SPDX-License-Identifier: GPL-2.0-or-later
"""The file in the run directory in which a worker leaves a Memo for its next run."""

from __future__ import annotations

import msgspec

from ha.corosync.model.api import Memo
from ha.ipc.log_limits import Trouble
from ha.lib import whole_file
from ha.shell.loop import Loop


class MemoFile:
    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._path = loop.root.run_dir / f"{loop.worker}-memo.json"
        self._trouble = Trouble()

    def read(self) -> Memo | None:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=Memo)
        except FileNotFoundError:
            return None
        except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
            self._loop.note("warning", f"ignoring {self._path}: {error}")
            return None

    def write(self, memo: Memo | None) -> None:
        """Replace the memo, or remove it, which needs no free space. A memo that cannot be replaced expires."""
        try:
            if memo is None:
                self._path.unlink(missing_ok=True)
            else:
                whole_file.replace(self._path, msgspec.json.encode(memo), durable=False)
        except OSError as error:
            if self._trouble.goes_on(self._loop.now()):
                consequence = "this node may lose quorum if ccm restarts just as half of the nodes are lost"
                self._loop.note("warning", f"cannot write {self._path}: {error.strerror}; {consequence}")
        else:
            self._trouble.is_over()
