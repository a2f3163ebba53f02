# SPDX-License-Identifier: GPL-2.0-or-later
"""A CIB in a file (CIB_file or a shadow copy). Writes go through the same code as those to the cluster's CIB."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path
from typing import IO

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.io.users import named_user
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import compress, compression_of
from ha.cib.model.acl import Permissions, User, acls_apply_to
from ha.cib.model.document import Document
from ha.cib.model.query import answer
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Operation, Write, Written
from ha.cib.schema import load as load_schema
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.xml_input import STANDARD_INPUT, parsed, read_file


class CibFile:
    """A CIB file, seen and changed with the rights of CIB_user. There is no lock: one editor at a time is assumed."""

    def __init__(self, path: Path, program: str) -> None:
        self._path = path
        self._request_id = program

    def read(self) -> bytes:
        return self.query().encode() if os.environ.get("CIB_user") else read_file(self._path)

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        with SourceError.wrapping(Refusal):
            found = answer(_visible_part(self._tree()), scope, xpath, no_children)
        return etree.tostring(found, encoding="unicode", with_tail=False)

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", allow_create: bool = False,
        force: bool = False, user: str = "",
    ) -> Written:  # fmt: skip
        order = Write(
            request_id=self._request_id, operation=operation, scope=scope, xpath=xpath, xml=xml,
            allow_create=allow_create, force=force, user=user,
        )  # fmt: skip
        document = self._document()
        try:
            apply_write(document, order, load_schema(), _acl_user(user))
        except Refusal as refusal:
            return Written(request_id=order.request_id, outcome="refused", rc=refusal.rc, reason=str(refusal))
        with_comments = document.root.getroottree()
        overwrite(self._path, etree.tostring(with_comments, encoding="utf-8", pretty_print=True))
        return Written(request_id=order.request_id, outcome="committed", version=document.version)

    def _tree(self) -> Element:
        tree = parsed(read_file(self._path), prefix=f"{self._path}: ")
        if tree.tag != "cib":
            raise SourceError(Exit.DATA_ERROR, f"{self._path}: a CIB begins with <cib>, not <{tree.tag}>")
        return tree

    def _document(self) -> Document:
        with SourceError.wrapping(Refusal, prefix=f"{self._path}: "):
            return Document(self._tree())


def _acl_user(name: str = "") -> User:
    """Return the user whose ACLs apply: `name`, or else CIB_user. If neither is set, access is unrestricted."""
    return named_user(name or os.environ.get("CIB_user", ""))


def _visible_part(cib: Element) -> Element:
    """Return the CIB as far as CIB_user may see it. Raises SourceError (4) if that is nothing."""
    if not os.environ.get("CIB_user"):
        return cib
    user = _acl_user()
    visible = Permissions(cib, user).visible() if acls_apply_to(cib, user) else cib
    if visible is None:
        raise SourceError(Exit.NO_PRIVILEGE, f"user {user.name!r} may see nothing of the CIB (ACLs are on)")
    return visible


def overwrite(path: Path, xml: bytes) -> None:
    """Write UTF-8 XML over an existing file, compressed if the file was. Raises SourceError.

    The file keeps its inode, because pcs reads the result through a descriptor that it holds open. A complete copy is
    on disk before the file is touched; if the file cannot be written, the copy is kept and the error names it.
    """
    if str(path) == STANDARD_INPUT or not path.is_file():
        raise SourceError(Exit.IO_ERROR, f"cannot store the change: {path} is not a regular file")
    try:
        with open(path, "rb") as old:
            data = compress(xml, compression_of(old.read(8)))
        copy = _copy(path, data)
    except OSError as error:
        raise SourceError(Exit.IO_ERROR, f"{path} cannot be written: {error.strerror}") from error
    try:
        with open(path, "r+b") as file:
            _fill(file, data)
    except OSError as error:
        text = f"{path} cannot be written: {error.strerror}; its new text is in {copy}"
        raise SourceError(Exit.IO_ERROR, text) from error
    copy.unlink()


def _copy(path: Path, data: bytes) -> Path:
    with tempfile.NamedTemporaryFile(dir=path.parent, prefix=f"{path.name}.", delete=False) as file:
        try:
            _fill(file, data)
        except OSError:
            os.unlink(file.name)
            raise
    return path.with_name(os.path.basename(file.name))


def _fill(file: IO[bytes], data: bytes) -> None:
    """Replace the file's content with `data` and sync it to disk."""
    file.write(data)
    file.truncate()
    file.flush()
    os.fsync(file.fileno())
