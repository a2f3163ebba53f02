# SPDX-License-Identifier: GPL-2.0-or-later
"""Where a tool's CIB comes from: the running cluster, a file (CIB_file), or a shadow copy (CIB_shadow).

Source: every tool of Pacemaker honours these variables, and `pcs -f FILE` is nothing but CIB_file.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.io.glance import newest_xml
from ha.cib.io.layout import SharedMemoryError
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.query import answer, select
from ha.cib.msg import Answer, Operation, Query, Write, Written
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.file import CibFile
from ha.ipc.client import Connection, NotConnected, TimedOut, listens
from ha.ipc.limits import CONNECT_TIMEOUT_MS
from ha.root import Root

DEFAULT_TIMEOUT_MS = 30_000
PATIENCE_MS = 300
"""After that a part is looked for in shared memory: the cib hangs, or has much to do."""
MAX_SHOWN_BYTES = 1024 * 1024
"""A larger CIB is asked for: to find a part of it in its text takes longer than to ask."""


class CibSource(Protocol):
    def read(self) -> bytes:
        """The whole CIB. Raises SourceError."""

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        """A part of it. Raises SourceError, with NO_SUCH_OBJECT when nothing matches."""

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", allow_create: bool = False,
        force: bool = False, user: str = "",
    ) -> Written:  # fmt: skip
        """Change it, as `ha.cib.msg.Write` says. A refusal is the answer's matter; raises SourceError when there was no
        answer."""


class LiveCib:
    """The running cluster's: changed by this node's cib; read in shared memory, where this user may, or asked of it.

    Shared memory shows what the cib would answer: a change before it is acknowledged. For a part the cib is asked,
    as lxml would take longer to import; one that hangs stops no reader. A large CIB is asked for, too: the cib may have
    it as text already.
    """

    def __init__(self, root: Root, program: str, timeout_ms: int = DEFAULT_TIMEOUT_MS) -> None:
        self._root = root
        self._program = program
        self._link: Connection | None = None
        self.timeout_ms = timeout_ms

    def close(self) -> None:
        if self._link is not None:
            self._link.close()
            self._link = None

    def read(self) -> bytes:
        shown = self._shown()
        return shown if shown is not None else self._asked("", "", False, self.timeout_ms).encode()

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        if not scope and not xpath and not no_children:
            return self.read().decode()
        try:
            return self._asked(scope, xpath, no_children, PATIENCE_MS)
        except SourceError as error:
            if error.code not in (Exit.NOT_CONNECTED, Exit.TIMEOUT, Exit.USAGE):
                raise
            is_ours = error.code == Exit.USAGE  # the cib does not search by such an XPath
        shown = self.read() if is_ours else self._shown()
        if shown is None:
            return self._asked(scope, xpath, no_children, self.timeout_ms)
        return part_of(shown, scope, xpath, no_children)

    def _shown(self) -> bytes | None:
        """The whole CIB from shared memory; None when it has to be asked for: it is not there, this user may not read
        it, or another user's view of it is wanted."""
        if os.environ.get("CIB_user") or not listens(self._root.socket_address("cib")):
            return None
        try:
            shown = newest_xml(self._root)
        except SharedMemoryError:
            return None
        return shown if shown is not None and len(shown) <= MAX_SHOWN_BYTES else None

    def _asked(self, scope: str, xpath: str, no_children: bool, timeout_ms: int) -> str:
        user = os.environ.get("CIB_user", "")
        answer = self._ask(
            lambda name: Query(request_id=name, scope=scope, xpath=xpath, no_children=no_children, user=user),
            timeout_ms,
        )
        if not isinstance(answer, Answer):
            raise SourceError(Exit.PROTOCOL, f"the cib answered {type(answer).__name__} to a query")
        if answer.rc:
            raise SourceError(answer.rc, answer.reason)
        return answer.xml

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", allow_create: bool = False,
        force: bool = False, user: str = "",
    ) -> Written:  # fmt: skip
        written = self._write(operation, scope, xpath, xml, allow_create, force, user)
        if not xpath or written.rc != Exit.USAGE:
            return written
        found = places(self.read(), xpath)
        if not found and operation not in ("delete", "delete-all"):
            raise SourceError(Exit.NO_SUCH_OBJECT, f"nothing at {xpath}")
        each: Operation = "delete" if operation == "delete-all" else operation
        written = Written(request_id=written.request_id, outcome="committed", rc=0, reason="", version=None, xml="")
        for place in found if operation == "delete-all" else found[:1]:
            written = self._write(each, scope, place, xml, allow_create, force, user)
            if written.outcome != "committed":
                break
        return written

    def _write(
        self, operation: Operation, scope: str, xpath: str, xml: str, allow_create: bool, force: bool, user: str
    ) -> Written:
        answer = self._ask(
            lambda name: Write(
                request_id=name, operation=operation, scope=scope, xpath=xpath, xml=xml, allow_create=allow_create,
                force=force, user=user or os.environ.get("CIB_user", ""),
            ), self.timeout_ms,
        )  # fmt: skip
        if not isinstance(answer, Written):
            raise SourceError(Exit.PROTOCOL, f"the cib answered {type(answer).__name__} to a write")
        return answer

    def _ask(self, request: Callable[[str], Query | Write], timeout_ms: int) -> object:
        """`request` is made from its id: what a cib has done before it died, its successor does not do again. Raises
        SourceError."""
        link = self._linked(timeout_ms)
        try:
            return link.ask_patiently(request(link.new_request_id()), timeout_ms)
        except TimedOut as error:
            raise SourceError(Exit.TIMEOUT, str(error)) from error
        except NotConnected as error:
            self.close()
            raise SourceError(Exit.NOT_CONNECTED, str(error)) from error

    def _linked(self, timeout_ms: int) -> Connection:
        try:
            if self._link is None:
                wait_ms = min(timeout_ms, CONNECT_TIMEOUT_MS)
                self._link = Connection.open(self._root, "cib", program=self._program, timeout_ms=wait_ms)
        except NotConnected as error:
            raise SourceError(Exit.NOT_CONNECTED, str(error)) from error
        return self._link


def part_of(cib: bytes, scope: str, xpath: str, no_children: bool) -> str:
    """What the cib would answer from this text, which is its own. Raises SourceError."""
    try:
        found = answer(parse(cib, is_own=True), scope, xpath, no_children)
    except Refusal as refusal:
        raise SourceError(refusal.rc, str(refusal)) from refusal
    return etree.tostring(found, encoding="unicode", with_tail=False)


def places(cib: bytes, xpath: str) -> list[str]:
    """The way from the top to each match, by identifiers where elements have one. Raises SourceError."""
    try:
        found = select(Document.from_bytes(cib).root, xpath)
    except Refusal as refusal:
        raise SourceError(refusal.rc, str(refusal)) from refusal
    return ["".join(map(_step, (*reversed(list(match.iterancestors())), match))) for match in found]


def _step(element: Element) -> str:
    """What is used in several places is defined in one of them, and has an id-ref in the others."""
    name = next((name for name in ("id", "id-ref") if element.get(name) is not None), "")
    return f"/{element.tag}[@{name}='{element.get(name)}']" if name else f"/{element.tag}"


PACEMAKER_CIB_FOLDER = "/var/lib/pacemaker/cib"
"""Where crmsh looks for root's shadow copies."""


def shadow_file(name: str) -> Path:
    """The file of shadow copy `name`: in CIB_shadow_dir; else in Pacemaker's folder (root, where it exists) or a
    temporary one, as crmsh looks for it too. Raises SourceError for a name that is no file name."""
    if not name or "/" in name or "\0" in name:
        raise SourceError(Exit.USAGE, f"{name!r} cannot name a shadow copy: use letters and digits")
    if folder := os.environ.get("CIB_shadow_dir"):
        return Path(folder) / f"shadow.{name}"
    if os.getuid() == 0 and os.path.isdir(PACEMAKER_CIB_FOLDER):
        return Path(PACEMAKER_CIB_FOLDER) / f"shadow.{name}"
    return Path(os.environ.get("TMPDIR") or "/tmp") / f"shadow.{name}"


def chosen_file(*, shadow: bool = True) -> Path | None:
    """The file that CIB_shadow or CIB_file name (a shadow copy wins, unless told to be overlooked), None when the
    running cluster is meant."""
    if shadow and (copy := os.environ.get("CIB_shadow")):
        return shadow_file(copy)
    if name := os.environ.get("CIB_file"):
        return Path(name)
    return None


def open_cib(root: Root, program: str, timeout_ms: int = DEFAULT_TIMEOUT_MS, *, shadow: bool = True) -> CibSource:
    """The CIB that the environment chooses, to read and to change. Raises SourceError."""
    path = chosen_file(shadow=shadow)
    if path is None:
        return connect(root, program, timeout_ms)
    return CibFile(path, program)


def connect(root: Root, program: str, timeout_ms: int = DEFAULT_TIMEOUT_MS) -> LiveCib:
    """The running cluster's CIB, whatever the environment says."""
    return LiveCib(root, program, timeout_ms)


def read_cib(root: Root, program: str) -> bytes:
    """The CIB that the environment chooses, whole. Raises SourceError."""
    path = chosen_file()
    if path is not None:
        return open_cib(root, program).read()
    live = connect(root, program)
    try:
        return live.read()
    finally:
        live.close()
