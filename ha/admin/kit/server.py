# SPDX-License-Identifier: GPL-2.0-or-later
"""The side of a node. A server is made for one request in JSON, and answers with a Reply."""

from __future__ import annotations

import abc
import contextlib
import errno
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from ha import __version__
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib import whole_file
from ha.root import Root

T = TypeVar("T")
FOLDER = "/run/ha-roll"
"""Has the locks of all commands. Its name is the one that a roll of release 0.3.0 looks for."""


class Reply(msgspec.Struct, frozen=True):
    """The answer to a request, or the exit code and the whole message of its failure."""

    answer: object = None
    failure: tuple[int, str] | None = None
    remedy: str = ""

    def check(self, place: str = "") -> None:
        """Raise the failure, if there is one, with `place` before its message."""
        if self.failure is not None:
            error = ClientError(self.failure[0], place + self.failure[1])
            error.remedy = self.remedy
            raise error


class Server(abc.ABC):
    """Serves the requests of one command on this node."""

    REQUESTS: object
    """Their type, which is a Struct or a union of tagged ones."""

    def __init__(self, root: Root) -> None:
        self._root = root

    @abc.abstractmethod
    def serve(self, request: Any) -> object:
        """Carry out a request, and return its answer. Raises ClientError and OSError."""

    def answer(self, data: bytes) -> str:
        """Serve a request in JSON, and return what the hidden verb has to print."""
        with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid request for release {__version__}: "):
            request = msgspec.json.decode(data, type=self.REQUESTS)
        try:
            with self.admitted():
                reply = Reply(self.serve(request))
        except ClientError as error:
            reply = Reply(failure=(error.code, str(error)), remedy=error.remedy)
        except OSError as error:
            reply = Reply(failure=(Exit.IO_ERROR, str(error)))
        return f"\n{msgspec.json.encode(reply).decode()}\n"  # on a line of its own, because a login script may print

    def admitted(self) -> contextlib.AbstractContextManager[None]:
        """Return the context in which a request is served."""
        require_root(self._root)
        return _one_at_a_time(self._root)


@contextlib.contextmanager
def _one_at_a_time(root: Root) -> Iterator[None]:
    """Wait for the request of an interrupted command, which may still run. The cluster-wide lock sees this flock."""
    try:
        folder = lock_folder(root)
    except OSError as error:
        if error.errno != errno.EROFS:
            raise
        folder = root.path("/")  # a lost node's disk that is mounted for a backup
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def lock_folder(root: Root) -> Path:
    """Create FOLDER, and return it. It is closed to other users, who could otherwise lock it. Raises OSError."""
    root.path(FOLDER).mkdir(mode=0o700, parents=True, exist_ok=True)
    return root.path(FOLDER)


def require_root(root: Root) -> None:
    """Raise ClientError unless this is root, or the node has a root directory of its own."""
    if not root.prefix and os.geteuid() != 0:
        raise ClientError(Exit.NO_PRIVILEGE, "only root can read and change the cluster's keys: ", "run this as root")


def load_record(path: Path, kind: type[T], remedy: str = "Remove it") -> T | None:
    """Return the record with which an interrupted command continues, or None if there is none."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind) if whole_file.exists(path) else None
    except msgspec.MsgspecError as error:
        raise ClientError(Exit.DATA_ERROR, f"{path} is damaged: {error}. ", remedy) from error


def store_record(path: Path, record: msgspec.Struct) -> None:
    path.parent.mkdir(mode=0o750, parents=True, exist_ok=True)
    whole_file.replace(path, msgspec.json.encode(record))
