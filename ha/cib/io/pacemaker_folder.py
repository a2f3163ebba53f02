# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the CIB of a node on corosync in step with Pacemaker's /var/lib/pacemaker/cib/cib.xml.

Problem. Pacemaker may manage the node before and after Heartbeat, and pcs edits or removes that file while the cluster
is stopped. But Pacemaker's single file cannot replace the journal, which the durable configuration guarantee needs.

Rules.

* Each committed configuration is copied to that file. It gets no signature: Pacemaker accepts an unsigned file, and
  rejects one that pcs has edited under an old signature.
* When the node starts, it takes over a file that another program wrote, if its version is higher than the node's own.
  Such a file is saved before it is overwritten.
* `pcs cluster destroy` removes corosync.conf and cib.* from Pacemaker's folder. If STAMP is gone and corosync.conf is
  not the same file any more, the node starts without its CIB, which is moved to a subfolder. One sign is not enough.

Without Pacemaker's folder, none of this happens.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from ha.cib.io import history, pacemaker_schemas
from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.refusal import Refusal
from ha.cib.model.pacemaker_copy import for_pacemaker, from_pacemaker
from ha.lib import whole_file
from ha.lib.whole_file import drop_oldest, exists, sync_folder
from ha.root import Root

FOLDER = "/var/lib/pacemaker/cib"
STAMP = "cib.heartbeat"
"""In Pacemaker's folder: the SHA-256 of the copy, and of the previous one in case the replacement is interrupted."""
RECORD = "copied-to-pacemaker"
"""In the CIB's folder: the run of the node that wrote the last copy, and the ctime of corosync.conf at that time."""
MAX_SAVED = 10
_OWN_FILES = ("cib-*.raw", "cib-*.raw.sig", "cib.last", "cib.xml", "cib.xml.sig", "journal", history.FOLDER)


def forget(root: Root) -> None:
    """Record that the CIB is no longer copied, so that a later `pcs cluster destroy` cannot concern it."""
    if exists(root.cib_dir / RECORD):
        (root.cib_dir / RECORD).unlink()


class PacemakerFolder:
    """Reads and writes Pacemaker's CIB folder. All methods block, and raise OSError.

    `run` identifies this start of the node. A worker that restarts within a run ignores changes in the folder.
    """

    def __init__(self, root: Root, run: str, node_ids: Callable[[], Mapping[str, int]]) -> None:
        self._root, self._run, self._node_ids = root, run, node_ids
        self._folder, self._record = root.path(FOLDER), root.cib_dir / RECORD
        self.path = self._folder / "cib.xml"

    def was_destroyed(self) -> bool:
        """Return True if `pcs cluster destroy` has run since the node's CIB was last copied."""
        record = _words(self._record)
        if len(record) != 2 or record[0] == self._run or not exists(self._folder):
            return False
        return not exists(self._folder / STAMP) and record[1] != self._conf_time()

    def set_own_cib_aside(self) -> Path:
        """Move the node's CIB files to a subfolder, and return it. An interrupted call is repeated at the next load."""
        target = self._root.cib_dir / f"destroyed-{self._record.stat().st_mtime_ns}"
        target.mkdir(mode=0o750, exist_ok=True)
        for pattern in _OWN_FILES:
            for path in list(self._root.cib_dir.glob(pattern)):
                path.replace(target / path.name)
        sync_folder(target)
        sync_folder(self._root.cib_dir)
        self._record.unlink()
        sync_folder(self._root.cib_dir)
        return target

    def offered_cib(self) -> bytes:
        """Return the CIB that another program has left in the folder, or b"" if there is none."""
        if _words(self._record)[:1] == [self._run] or not (data := self._foreign_file()):
            return b""
        try:
            return from_pacemaker(data)
        except Refusal as refusal:
            raise OSError(f"{self.path} is invalid: {refusal}") from refusal

    def write(self, xml: bytes) -> None:
        """Replace Pacemaker's cib.xml by this CIB."""
        if not exists(self._folder):
            return
        violation = partial(pacemaker_schemas.violation, self._root)
        data = for_pacemaker(xml, self._node_ids(), pacemaker_schemas.names(self._root), violation)
        if foreign := self._foreign_file():
            saved = self._root.cib_dir / f"pacemaker-{_hash(foreign)[:8]}.xml"
            whole_file.replace(saved, foreign)
            drop_oldest(saved, "pacemaker-*.xml", MAX_SAVED)
        previous = [_hash(self._read())] if not foreign else []
        whole_file.replace(self._folder / STAMP, "\n".join([_hash(data), *previous, ""]).encode())
        (self._folder / "cib.xml.sig").unlink(missing_ok=True)
        whole_file.replace(self.path, data)
        if _words(self._record) != (record := [self._run, self._conf_time()]):
            whole_file.replace(self._record, " ".join(record).encode())

    def _foreign_file(self) -> bytes:
        data = self._read()
        return b"" if _hash(data) in _words(self._folder / STAMP) else data

    def _read(self) -> bytes:
        if not exists(self.path):
            return b""
        if self.path.stat().st_size > MAX_DOCUMENT_BYTES:
            raise OSError(f"{self.path} is larger than {MAX_DOCUMENT_BYTES} bytes")
        return self.path.read_bytes()

    def _conf_time(self) -> str:
        conf = self._root.corosync_conf
        return str(os.stat(conf).st_ctime_ns) if exists(conf) else "none"


def _words(path: Path) -> list[str]:
    return path.read_text(encoding="ascii", errors="replace").split() if exists(path) else []


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
