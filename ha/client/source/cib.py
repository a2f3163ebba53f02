# SPDX-License-Identifier: GPL-2.0-or-later
"""Opens, reads and writes a tool's CIB: that of the running cluster, or the file that `cib_choice` names."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from typing import Protocol

from lxml import etree
from msgspec.structs import replace

from ha.cib.io.layout import SharedMemoryError
from ha.cib.io.read_once import newest_xml
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.values import is_true
from ha.cib.model.document import Document
from ha.cib.model.query import address_of, answer, select
from ha.cib.msg import Answer, Operation, Query, StillWaiting, Write, Written
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib_choice import chosen_file, require_local_cluster
from ha.client.source.delayed_writes import report_delayed_write
from ha.client.source.file import CibFile
from ha.ipc.client import Connection, NotConnected, TimedOut, listens
from ha.ipc.limits import CONNECT_TIMEOUT_MS
from ha.lib.machine import Message
from ha.root import Root

DEFAULT_TIMEOUT_MS = 30_000
QUICK_QUERY_TIMEOUT_MS = 300
"""How long a query waits for a hung or busy cib worker before it falls back to shared memory."""
MAX_SHARED_BYTES = 1024 * 1024
"""The largest CIB that is read from shared memory. A larger one is faster to request from the cib worker."""
CATCH_UP_TIMEOUT_MS = 3_000
CATCH_UP_PAUSE_S = 0.003
_NO_ELEMENT = "/cib/status/nothing"
"""It is in the status, because a write of the configuration may have to wait for a fencing."""


class CibSource(Protocol):
    def read(self) -> bytes:
        """Return the whole CIB as XML. Raises SourceError."""

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        """Return a section of the CIB or the matches of an XPath. Raises SourceError (105 if nothing matches)."""

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", allow_create: bool = False,
        force: bool = False, user: str = "",
    ) -> Written:  # fmt: skip
        """Change the CIB; the arguments are those of `ha.cib.msg.Write`.

        A refusal is reported in the result. Raises SourceError if there was no answer.
        """


class LiveCib:
    """The CIB of the running cluster. Writes and queries go to this node's cib worker.

    The whole CIB is read from shared memory if this user has access. A change is visible there before it is
    acknowledged, so both ways give the same answer. Queries fall back to shared memory, so that a hung worker does not
    block readers.

    Without `timeout_ms`, a write waits for as long as the worker reports that it is still waiting, as it does during
    the fencing of the peer in a two-node cluster.
    """

    def __init__(self, root: Root, program: str, timeout_ms: int | None = None) -> None:
        require_local_cluster()
        self._root = root
        self._program = program
        self._link: Connection | None = None
        self.timeout_ms = DEFAULT_TIMEOUT_MS if timeout_ms is None else timeout_ms
        self._wants_progress = timeout_ms is None

    def close(self) -> None:
        if self._link is not None:
            self._link.close()
            self._link = None

    def read(self) -> bytes:
        shared = self._read_shared_memory()
        return shared if shared is not None else self._query_worker("", "", False, self.timeout_ms).encode()

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        if not scope and not xpath and not no_children:
            return self.read().decode()
        try:
            return self._query_worker(scope, xpath, no_children, QUICK_QUERY_TIMEOUT_MS)
        except SourceError as error:
            if error.code not in (Exit.NOT_CONNECTED, Exit.TIMEOUT, Exit.USAGE):
                raise
            is_unsupported = error.code == Exit.USAGE  # the cib worker evaluates only simple XPaths
        shared = self.read() if is_unsupported else self._read_shared_memory()
        if shared is None:
            return self._query_worker(scope, xpath, no_children, self.timeout_ms)
        return part_of(shared, scope, xpath, no_children)

    def catch_up(self) -> None:
        """Wait until this node's copy has every change that any node has acknowledged.

        The other nodes publish a change a moment after its writer. A command that decided on the older copy could find
        nothing to do, and report success. So this sends a write that changes nothing, whose answer has the version of
        the CIB primary. If no primary with quorum answers in time, this node's copy is the best there is.
        """
        deadline = time.monotonic() + CATCH_UP_TIMEOUT_MS / 1000
        try:
            header = self._header()
            if header.rc or not is_true(parse(header.xml).get("have-quorum")):
                return
            written = self._ask(
                lambda name: Write(request_id=name, operation="delete", xpath=_NO_ELEMENT), CATCH_UP_TIMEOUT_MS
            )
            wanted = written.version if isinstance(written, Written) and written.outcome == "committed" else None
            while wanted and header.version and header.version < wanted and time.monotonic() < deadline:
                time.sleep(CATCH_UP_PAUSE_S)
                header = self._header()
        except SourceError as error:
            if error.code not in (Exit.NOT_CONNECTED, Exit.TIMEOUT):  # the command's own requests report those
                raise

    def _header(self) -> Answer:
        """Return the <cib> element of this node's copy without its children, and the version."""
        return self._answer(Query(request_id="", xpath="/cib", no_children=True), CATCH_UP_TIMEOUT_MS)

    def _read_shared_memory(self) -> bytes | None:
        """Return the whole CIB from shared memory, or None if the cib worker must be asked.

        That is the case if the segment is missing, unreadable or too large, or if CIB_user selects another user's view.
        """
        if os.environ.get("CIB_user") or not listens(self._root.socket_address("cib")):
            return None
        try:
            shared = newest_xml(self._root)
        except SharedMemoryError:
            return None
        return shared if shared is not None and len(shared) <= MAX_SHARED_BYTES else None

    def _query_worker(self, scope: str, xpath: str, no_children: bool, timeout_ms: int) -> str:
        user = os.environ.get("CIB_user", "")
        query = Query(request_id="", scope=scope, xpath=xpath, no_children=no_children, user=user)
        answer = self._answer(query, timeout_ms)
        if answer.rc:
            raise SourceError(answer.rc, answer.reason)
        return answer.xml

    def _answer(self, query: Query, timeout_ms: int) -> Answer:
        answer = self._ask(lambda name: replace(query, request_id=name), timeout_ms)
        if not isinstance(answer, Answer):
            raise SourceError(Exit.PROTOCOL, f"the cib answered {type(answer).__name__} to a query")
        return answer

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

    def write_durable_status(self, xml: str) -> Written:
        """Merge a <status> into the CIB, and have the members sync it to disk, as they do with the configuration."""
        return self._write("modify", "status", "", xml, allow_create=False, force=False, user="", durable=True)

    def _write(
        self,
        operation: Operation,
        scope: str,
        xpath: str,
        xml: str,
        allow_create: bool,
        force: bool,
        user: str,
        durable: bool = False,
    ) -> Written:
        answer = self._ask(
            lambda name: Write(
                request_id=name, operation=operation, scope=scope, xpath=xpath, xml=xml, allow_create=allow_create,
                force=force, user=user or os.environ.get("CIB_user", ""), wants_progress=self._wants_progress,
                durable=durable,
            ), self.timeout_ms,
        )  # fmt: skip
        if not isinstance(answer, Written):
            raise SourceError(Exit.PROTOCOL, f"the cib answered {type(answer).__name__} to a write")
        return answer

    def _ask(self, request: Callable[[str], Query | Write], timeout_ms: int) -> object:
        """Build a request with a new id, send it to the cib worker and return the answer. Raises SourceError.

        If the worker restarts, the request is resent with the same id, so a write is not applied twice.
        """
        link, is_delayed = self._connection(timeout_ms), False

        def is_progress(answer: Message) -> bool:
            nonlocal is_delayed
            if isinstance(answer, StillWaiting) and answer.for_fencing and not is_delayed:
                is_delayed = True
                report_delayed_write()
            return isinstance(answer, StillWaiting)

        message = request(link.new_request_id())
        try:
            return link.ask_with_retry(message, timeout_ms, is_progress)
        except TimedOut as error:
            consequence = "; the change may still be made" if isinstance(message, Write) else ""
            raise SourceError(Exit.TIMEOUT, f"{error}{consequence}") from error
        except NotConnected as error:
            self.close()
            raise SourceError(Exit.NOT_CONNECTED, str(error)) from error

    def _connection(self, timeout_ms: int) -> Connection:
        with SourceError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            if self._link is None:
                wait_ms = min(timeout_ms, CONNECT_TIMEOUT_MS)
                self._link = Connection.open(self._root, "cib", program=self._program, timeout_ms=wait_ms)
        return self._link


def write_or_fail(cib: CibSource, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "") -> None:
    """Change the CIB, and raise SourceError unless that is committed. A "modify" creates what is missing."""
    written = cib.write(operation, scope=scope, xpath=xpath, xml=xml, allow_create=operation == "modify")
    if written.outcome != "committed":
        raise SourceError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")


def part_of(cib: bytes, scope: str, xpath: str, no_children: bool) -> str:
    """Evaluate a query on the text of the cluster's CIB, as the cib worker would. Raises SourceError."""
    with SourceError.wrapping(Refusal):
        found = answer(parse(cib, is_own=True), scope, xpath, no_children)
    return etree.tostring(found, encoding="unicode", with_tail=False)


def places(cib: bytes, xpath: str) -> list[str]:
    """Return a simple absolute XPath, by ids where possible, for each match of `xpath`. Raises SourceError."""
    with SourceError.wrapping(Refusal):
        found = select(Document.from_bytes(cib).root, xpath)
    return [address_of(match) for match in found]


def open_cib(root: Root, program: str, timeout_ms: int | None = None, *, shadow: bool = True) -> CibSource:
    """Open the CIB that CIB_shadow or CIB_file selects, or else that of the running cluster. Raises SourceError."""
    path = chosen_file(shadow=shadow)
    if path is None:
        return connect(root, program, timeout_ms)
    return CibFile(path, program)


def catch_up(root: Root, program: str) -> None:
    """Wait until this node's copy of the CIB is current, unless a file is read instead. See `LiveCib.catch_up`."""
    with opened_cib(root, program) as source:
        if isinstance(source, LiveCib):
            source.catch_up()


@contextlib.contextmanager
def opened_cib(root: Root, program: str) -> Iterator[CibSource]:
    """Like `open_cib`, and close the connection to the cib worker at the end."""
    source = open_cib(root, program)
    try:
        yield source
    finally:
        if isinstance(source, LiveCib):
            source.close()


def connect(root: Root, program: str, timeout_ms: int | None = None) -> LiveCib:
    """Return the running cluster's CIB, ignoring CIB_shadow and CIB_file."""
    return LiveCib(root, program, timeout_ms)


def read_cib(root: Root, program: str) -> bytes:
    """Return the XML of the CIB that CIB_shadow or CIB_file selects, or else of the cluster. Raises SourceError."""
    with opened_cib(root, program) as source:
        return source.read()
