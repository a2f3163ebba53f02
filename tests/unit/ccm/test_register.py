# SPDX-License-Identifier: GPL-2.0-or-later
"""The folder register and the HTTP register, tested on a real folder and an in-process HTTP server."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from ha.ccm.io.folder import MARK, FolderRegister
from ha.ccm.io.http import HttpRegister
from ha.ccm.io.register import Register
from ha.ccm.model.register import GRANT_LIMIT_BYTES, Contents, Failed, Outdated, Written

CLAIM = "/bucket/grant"


class Store(ThreadingHTTPServer):
    """An object store with conditional PUT.

    If `etags` is False, it sends no ETags. If `status` is set, it always answers with that status. `racy` names the
    conditions that it tests without a lock. `requests` records the method, path and headers of each request.
    """

    daemon_threads = True
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.lock = threading.Condition()
        self.objects: dict[str, bytes] = {}
        self.etags = True
        self.status = 0
        self.put_status = 0
        self.error_body = b""
        self.heeds_conditions = True
        self.racy: tuple[str, ...] = ()
        self.deletes = True
        self.has_one_object = False
        self.requests: list = []

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.server_address[1]}{CLAIM}"

    @property
    def data(self) -> bytes | None:
        return self.objects.get(CLAIM)

    @data.setter
    def data(self, data: bytes) -> None:
        self.objects[CLAIM] = data


class Handler(BaseHTTPRequestHandler):
    server: Store

    @property
    def _key(self) -> str:
        return CLAIM if self.server.has_one_object else self.path.partition("?")[0]

    def _etag(self) -> str:
        return f'"{hashlib.sha256(self.server.objects[self._key]).hexdigest()}"'

    def _end(self, status: int, body: bytes = b"") -> None:
        self.server.requests.append((self.command, self.path, self.headers))
        body = body if status == 200 else self.server.error_body
        self.send_response(status)
        if status == 200 and self.server.etags:
            self.send_header("ETag", self._etag())
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        with self.server.lock:
            if self.server.status:
                self._end(self.server.status)
            elif self._key not in self.server.objects:
                self._end(404)
            else:
                self._end(200, self.server.objects[self._key])

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        with self.server.lock:
            if self._key in self.server.objects:
                holds = self.headers.get("If-Match") == self._etag()
            else:
                holds = self.headers.get("If-None-Match") == "*"
            if any(condition in self.headers for condition in self.server.racy):
                self.server.lock.wait(0.05)  # releases the lock between the test and the write
            if self.server.status or self.server.put_status:
                self._end(self.server.status or self.server.put_status)
            elif holds or not self.server.heeds_conditions:
                self.server.objects[self._key] = body
                self._end(200)
            else:
                self._end(412)

    def do_DELETE(self) -> None:
        with self.server.lock:
            if self.server.deletes:
                self.server.objects.pop(self._key, None)
            self._end(204 if self.server.deletes else 403)

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the request log."""


@pytest.fixture
def store() -> Iterator[Store]:
    with Store() as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture(params=["folder", "http"])
def register(request: pytest.FixtureRequest, tmp_path: Path, store: Store) -> Register:
    (tmp_path / MARK).touch()
    return FolderRegister(str(tmp_path)) if request.param == "folder" else HttpRegister(store.url, 5_000)


def test_a_write_succeeds_only_on_the_current_version(register: Register) -> None:
    assert register.read() == Contents("", b"")
    assert register.write("", b"one") == Written()
    assert register.write("", b"two") == Outdated()
    first = register.read()
    assert isinstance(first, Contents)
    assert first.data == b"one"
    assert register.write(first.version, b"two") == Written()
    assert register.write(first.version, b"three") == Outdated()
    second = register.read()
    assert isinstance(second, Contents)
    assert second.data == b"two"


def test_one_of_many_concurrent_writers_wins_each_round(register: Register) -> None:
    for turn in range(5):
        before = register.read()
        assert isinstance(before, Contents)
        outcomes: list[object] = []
        barrier = threading.Barrier(4)

        def claim(number: int, version: str = before.version, turn: int = turn, barrier: threading.Barrier = barrier,
                  outcomes: list[object] = outcomes) -> None:  # fmt: skip
            barrier.wait()
            outcomes.append(register.write(version, b"%d by %d" % (turn, number)))

        threads = [threading.Thread(target=claim, args=(number,)) for number in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert outcomes.count(Written()) == 1, outcomes
        assert outcomes.count(Outdated()) == 3, outcomes


def test_a_stale_writer_loses_even_if_its_version_file_was_cleaned_up(tmp_path: Path) -> None:
    (tmp_path / MARK).touch()
    register = FolderRegister(str(tmp_path))
    for number in range(40):
        assert register.write(str(number) if number else "", b"%d" % number) == Written()
    assert not (tmp_path / "grant.3").exists()
    assert register.write("2", b"late") == Outdated()
    assert register.read() == Contents("40", b"39")


def test_a_missing_folder_is_an_error_that_names_it(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match="gone"):
        FolderRegister(str(tmp_path / "gone")).read()


def test_an_empty_mount_point_is_not_a_valid_register(tmp_path: Path) -> None:
    """Otherwise a node on which the share is not mounted would grant itself quorum."""
    outcome = FolderRegister(str(tmp_path)).read()
    assert isinstance(outcome, Failed)
    assert "mounted?" in outcome.reason


def test_an_invalid_host_name_is_an_os_error() -> None:
    with pytest.raises(OSError, match="no HTTP answer"):
        HttpRegister("http://store..example.net/bucket/grant", 500).read()


def test_unrelated_files_are_skipped_and_long_grants_are_truncated(tmp_path: Path) -> None:
    for name in (MARK, "grant.x", "grant.", "grant.-1", "claim.other.1", "grant.9999999999999999"):
        (tmp_path / name).write_text("?")
    register = FolderRegister(str(tmp_path))
    assert register.read() == Contents("", b"")
    (tmp_path / "grant.5").write_bytes(b"x" * (2 * GRANT_LIMIT_BYTES))
    contents = register.read()
    assert isinstance(contents, Contents)
    assert len(contents.data) == GRANT_LIMIT_BYTES + 1


def test_a_server_without_etags_or_with_other_answers_is_refused(store: Store) -> None:
    register = HttpRegister(store.url, 5_000)
    store.data, store.etags = b"x", False
    outcome = register.read()
    assert isinstance(outcome, Failed)
    assert "ETag" in outcome.reason
    for status in (301, 403, 500):
        store.status = status
        assert register.read() == Failed(f"GET {store.url} is answered {status}")
        assert register.write("", b"x") == Failed(f"PUT {store.url} is answered {status}")


@pytest.mark.parametrize("etag", ['W/"1"', "1", '"\u00e9"', '"' + "1" * 1000 + '"'])
def test_a_weak_or_malformed_etag_is_refused(store: Store, monkeypatch: pytest.MonkeyPatch, etag: str) -> None:
    monkeypatch.setattr(Handler, "_etag", lambda handler: etag)
    store.data = b"x"
    outcome = HttpRegister(store.url, 5_000).read()
    assert isinstance(outcome, Failed)
    assert "ETag" in outcome.reason


def test_a_refused_connection_is_an_os_error() -> None:
    register = HttpRegister("http://127.0.0.1:1/x", 500)
    with pytest.raises(OSError, match="refused"):
        register.read()
