# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-mariadb status`. It logs in to every server with the replication account, as the agent does."""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ha.cib.language.databases import MARIADB
from ha.cli import database_status
from ha.cli.database_status import ANSWER_TIMEOUT_S, Database, Facts
from ha.lib.errors import Error
from ha.root import Root
from ha.runner import secrets

DEFAULTS = {"replication_user": "replication", "replication_port": "3306", "client_binary": "mariadb"}
"""Those of the agent."""
QUERY = "SHOW SLAVE STATUS; SELECT @@read_only AS read_only, @@gtid_current_pos AS applied, @@version AS version;"


class Answer(NamedTuple):
    """The result of QUERY. A position is a list of GTIDs, such as 0-1-17,1-2-40."""

    is_primary: bool
    received: str
    applied: str
    version: str


def parse_answer(output: str) -> Answer:
    """Parse the client's output, in which a line of values follows each line of names."""
    lines = [line.split("\t") for line in output.removesuffix("\n").split("\n")]
    values: dict[str, str] = {}
    for names, row in zip(lines[::2], lines[1::2], strict=False):
        values |= dict(zip(names, row, strict=False))
    if "version" not in values:
        raise Error(f"invalid answer {output[:80]!r}: expected the server's state")
    is_primary, version = values["read_only"] in ("0", "OFF"), values["version"].partition("-")[0]
    return Answer(is_primary, values.get("Gtid_IO_Pos", ""), values["applied"], version)


def facts_of(answer: Answer, primary: Answer | None) -> Facts:
    """Return a server's row. MariaDB does not know which of its settings wait for a restart."""
    receive_lag = apply_lag = None
    if not answer.is_primary:
        apply_lag = _distance(answer.applied, answer.received)
        if primary is not None:
            receive_lag = _distance(f"{answer.applied},{answer.received}", primary.applied)
    return Facts(
        role="primary" if answer.is_primary else "replica",
        position=answer.applied,
        receive_lag=receive_lag,
        apply_lag=apply_lag,
        version=answer.version,
    )


def _distance(behind: str, ahead: str) -> int:
    """Return how many transactions of the second position the first one lacks."""
    had = _last_numbers(behind)
    return sum(max(0, number - had.get(domain, 0)) for domain, number in _last_numbers(ahead).items())


def _last_numbers(position: str) -> dict[str, int]:
    """Return the highest sequence number of each replication domain."""
    numbers: dict[str, int] = {}
    for domain, _server, number in (gtid.split("-") for gtid in position.split(",") if gtid):
        numbers[domain] = max(int(number), numbers.get(domain, 0))
    return numbers


def ask(login: Mapping[str, str], node: str) -> Answer:
    """Ask a node's server. `login` has the resource's parameters. The password appears on no command line."""
    command = [
        login["client_binary"], "--no-defaults", "--protocol=tcp", f"--host={node}", "--connect-timeout=2",
        f"--port={login['replication_port']}", f"--user={login['replication_user']}", "--batch",
        "--default-character-set=utf8mb4", "--skip-print-query-on-error", "--ssl", "--skip-ssl-verify-server-cert",
    ]  # fmt: skip
    try:
        done = subprocess.run(
            command, input=QUERY, env={**os.environ, "MYSQL_PWD": login["replication_passwd"]}, capture_output=True,
            text=True, errors="replace", timeout=ANSWER_TIMEOUT_S, check=False,
        )  # fmt: skip
    except subprocess.TimeoutExpired:
        raise Error(f"{command[0]} has no answer after {ANSWER_TIMEOUT_S} s") from None
    if done.returncode:
        raise Error(" ".join(done.stderr.split()) or f"{command[0]} failed with exit code {done.returncode}")
    return parse_answer(done.stdout)


def login_of(root: Root, database: Database) -> dict[str, str]:
    """Return the parameters that `ask` needs, with their defaults and their secrets."""
    login = {}
    for name, default in (*DEFAULTS.items(), ("replication_passwd", "")):
        value = database.parameters.get(name) or default
        login[name] = secrets.read(root, database.resource.xml_id, name) if value == secrets.MAGIC else value
    return login


def choose(found: Sequence[Database], name: str | None) -> Database:
    """Return the resource with this name or clone. Without a name, return the only one, or else `mariadb`."""
    if not found:
        raise Error("the cluster has no resource with the agent MariaDBReplication")
    if name is None and len(found) == 1:
        return found[0]
    for each in found:
        if (name or "mariadb") in (each.resource.xml_id, each.resource.outermost.id):
            return each
    names = ", ".join(each.resource.xml_id for each in found)
    raise Error(f"no MariaDB resource is named '{name or 'mariadb'}'", f"name one of these: {names}")


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser("ha-mariadb status", description="Show the state of every MariaDB server.")
    parser.add_argument("resource", nargs="?", metavar="RESOURCE", help="needed if the cluster has several")
    parser.add_argument("--output-as", choices=("text", "json"), default="text")
    given = parser.parse_args(arguments)
    try:
        if os.geteuid() != 0:
            raise Error("run this command as root")
        root = Root.choose()
        database = choose(database_status.read_databases(root, MARIADB), given.resource)
        answers, facts = database_status.ask_all(database.nodes, partial(ask, login_of(root, database)))
        primary = database.primary_among([node for node, each in answers.items() if each.is_primary])
        facts |= {node: facts_of(each, answers[primary] if primary else None) for node, each in answers.items()}
        database_status.show(database, facts, "transactions", given.output_as)
    except (Error, secrets.SecretError, OSError) as error:
        print(f"ha-mariadb: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
