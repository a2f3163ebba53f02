# SPDX-License-Identifier: GPL-2.0-or-later
"""The client's service. Every other write goes to a node's own address, where it would find a second primary."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from tests.lab.client_protocols import INSERT, SELECT
from tests.lab.hosts import now
from tests.real.programs.database_chaos.rules import Write
from tests.real.programs.database_chaos.troubles import Database

ADDRESS = "the address"
COMPARED_WRITES = 20


class EveryServer:
    """After each commit, looks whether that server has the latest writes that were acknowledged before."""

    def __init__(self, database: Database, addresses: Mapping[str, str]) -> None:
        self.errors = database.errors
        self.acknowledged: list[Write] = []
        self._database, self._nodes = database, list(addresses)
        self._addresses = {**addresses, ADDRESS: database.recipe.ADDRESS}

    def write(self, number: int) -> None:
        target = ADDRESS if number % 2 else self._nodes[number // 2 % len(self._nodes)]
        began, earlier = now(), {each.number for each in self.acknowledged[-COMPARED_WRITES:]}
        with contextlib.closing(self._database.connect(self._addresses[target])) as connection:
            cursor = connection.cursor()
            cursor.execute(INSERT, [number])
            connection.commit()
            try:
                cursor.execute(f"{SELECT} WHERE number >= %s", [min(earlier, default=0)])
                lacked = earlier - {found for (found,) in cursor.fetchall()}
            except self.errors:  # The commit counts all the same.
                lacked = set()
            self.acknowledged.append(Write(number, target, began, frozenset(lacked)))

    def stored(self, target: str = ADDRESS) -> set[int]:
        with contextlib.closing(self._database.connect(self._addresses[target])) as connection:
            cursor = connection.cursor()
            cursor.execute(SELECT)
            return {number for (number,) in cursor.fetchall()}

    def count_since(self, since: float) -> int:
        """Return how many writes to the clients' address that began after this time are acknowledged."""
        return sum(each.began > since and each.target == ADDRESS for each in list(self.acknowledged))
