# SPDX-License-Identifier: GPL-2.0-or-later
"""The services of `writing_client`. Both databases need the table of `TABLE`."""

from __future__ import annotations

import contextlib
import http.client
import socket
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import psycopg
import pymysql

TABLE = "CREATE TABLE numbers (number INTEGER PRIMARY KEY)"
INSERT, SELECT = "INSERT INTO numbers VALUES (%s)", "SELECT number FROM numbers"
HTTP_TIMEOUT_S = 2
REDIS_PORT, REDIS_TIMEOUT_S = 6379, 2
SLOW_PATH, SLOW_S = "/slow", 3600


@dataclass(frozen=True)
class PostgreSQL:
    connection: str
    """A connection string of libpq, with the address, the port and the timeouts."""
    errors = (psycopg.Error,)

    def write(self, number: int) -> None:
        with psycopg.connect(self.connection, autocommit=True) as connection:
            connection.execute(INSERT, [number])

    def stored(self) -> set[int]:
        with psycopg.connect(self.connection, autocommit=True) as connection:
            return {number for (number,) in connection.execute(SELECT)}

    def await_answer(self, connected: threading.Event) -> None:
        with psycopg.connect(self.connection, autocommit=True) as connection:
            connected.set()
            connection.execute(f"SELECT pg_sleep({SLOW_S})")


@dataclass(frozen=True)
class MariaDB:
    connection: Mapping[str, Any]
    """The arguments of PyMySQL's `connect`, with the address, the port and the timeouts."""
    errors = (pymysql.Error,)

    def write(self, number: int) -> None:
        with self._connect() as connection, connection.cursor() as cursor:
            cursor.execute(INSERT, [number])

    def stored(self) -> set[int]:
        with self._connect() as connection, connection.cursor() as cursor:
            cursor.execute(SELECT)
            return {number for (number,) in cursor}

    def await_answer(self, connected: threading.Event) -> None:
        with self._connect() as connection, connection.cursor() as cursor:
            connected.set()
            cursor.execute(f"SELECT SLEEP({SLOW_S})")

    def _connect(self) -> pymysql.Connection:
        """With TLS, PyMySQL would load the machine's certificates each time, which takes 70 ms of processor time."""
        return pymysql.connect(**self.connection, autocommit=True, ssl_disabled=True)


@dataclass(frozen=True)
class Redis:
    address: str
    password: str
    errors = (OSError,)

    def write(self, number: int) -> None:
        if (answer := self._ask(f"SADD numbers {number}")) != [":1"]:
            raise OSError(answer)

    def stored(self) -> set[int]:
        return {int(word) for word in self._ask("SMEMBERS numbers") if word.isdigit()}

    def await_answer(self, connected: threading.Event) -> None:
        self._ask(f"BLPOP nothing {SLOW_S}", connected)

    def _ask(self, command: str, connected: threading.Event | None = None) -> list[str]:
        """Return the lines of the answer, without those to the login and to the closing QUIT."""
        with socket.create_connection((self.address, REDIS_PORT), REDIS_TIMEOUT_S) as connection:
            if connected:
                connected.set()
            connection.sendall(f"AUTH {self.password}\r\n{command}\r\nQUIT\r\n".encode())
            return connection.makefile().read().splitlines()[1:-1]


@dataclass(frozen=True)
class Http:
    """Writes with `PUT /NUMBER`, as through a proxy to the test's backend, which never answers SLOW_PATH."""

    address: str
    port: int
    stored: Callable[[], set[int]]
    timeout_s: float = HTTP_TIMEOUT_S
    errors = (OSError, http.client.HTTPException)

    def write(self, number: int) -> None:
        with contextlib.closing(http.client.HTTPConnection(self.address, self.port, self.timeout_s)) as connection:
            connection.request("PUT", f"/{number}")
            if (status := connection.getresponse().status) != http.HTTPStatus.NO_CONTENT:
                raise http.client.HTTPException(f"status {status}")

    def await_answer(self, connected: threading.Event) -> None:
        with contextlib.closing(http.client.HTTPConnection(self.address, self.port, self.timeout_s)) as connection:
            connection.request("GET", SLOW_PATH)
            connected.set()
            connection.getresponse()
