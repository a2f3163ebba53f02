# SPDX-License-Identifier: GPL-2.0-or-later
"""Stand-ins for three MariaDB servers and for the cluster's tools, on which the real agent runs as the node n2."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from tests.unit.agents.test_shipped_agents import Agent

CLIENT = """#!/bin/sh
cd "${0%/*}"
login=root
for word; do case $word in --host=*) login=${word#*=} ;; esac; done
case $(tee -a statements) in
*information_schema.tables*) exit 0 ;;
*'SHOW MASTER STATUS'*) exec cat master-status ;;
*'SHOW SLAVE HOSTS'*) [ ! -e slave-hosts ] || exec cat slave-hosts ;;
*'SHOW BINARY LOGS'*) [ ! -e binlog-events ] || exec printf 'Log_name\\nbinlog.000001\\n' ;;
*'SHOW BINLOG EVENTS'*) exec cat binlog-events ;;
*innodb_sys_tables*) exec cat "tables-$login" ;;
esac
cat "answer-$login"
! grep -q ^ERROR "answer-$login"
"""
ATTRD_UPDATER = """#!/bin/sh
cd "${0%/*}"
case $* in
*--query*) for file in score-*; do echo "name=\\"master-r1\\" host=\\"${file#*-}\\" value=\\"$(cat "$file")\\""; done ;;
*--node*) echo "${5#*=}" >"score-$4" ;;
*--update*) echo "${3#*=}" >score-n2 ;;
esac
"""
OTHER_TOOLS = {
    "crm_node": "echo n1 n2 n3",
    "getent": '#!/bin/sh\nshift; for host; do echo "$host STREAM"; done | sed s/^n/192.0.2./',
}
GRANTS = "REPLICATION SLAVE, REPLICATION SLAVE ADMIN"
DENIED = "ERROR 1045 (28000): Access denied for user"
FULL = "ERROR 1040 (08004): Too many connections"
SILENT = "ERROR 2002 (HY000): Can't connect to server"


def answer(
    number: int, *, grants: str = GRANTS, clients: int = 2, waiting: int = 0, senders: str = "NULL", **changes: object
) -> str:
    """Return the client's output for the state of a server. It is a sound replica of n1, unless it is `writable`."""
    replica = {
        "Slave_IO_State": "", "Master_Host": "n1", "Slave_IO_Running": "Yes", "Slave_SQL_Running": "Yes",
        "Replicate_Do_DB": "", "Gtid_IO_Pos": "0-1-9", "Last_IO_Errno": 0, "Last_SQL_Errno": 0,
        "Seconds_Behind_Master": 0,
    }  # fmt: skip
    variables = {
        "writable": 0, "marked": 0, "applied": "0-1-9", "logged": "0-1-9", "safe": 1, "scheduler": "OFF", "id": number,
        "durable": 1, "adjusted": 1, "log": "NULL",
    }  # fmt: skip
    assert changes.keys() <= {*replica, *variables}

    def table(columns: dict[str, object]) -> list[str]:
        return ["\t".join(columns), "\t".join(str(changes.get(name, value)) for name, value in columns.items())]

    counters = {"clients": clients, "wait_sessions": waiting, "yes_tx": 9}
    lines = [
        *(["senders", senders] if changes.get("writable") else []),
        *([] if changes.get("writable") else table(replica)),
        *(f"Rpl_semi_sync_master_{name}\t{value}" for name, value in counters.items()),
        f"GRANT {grants} ON *.* TO `replication`@`%`",
        *table(variables),
    ]
    return "\n".join(lines)


class Servers:
    """n1 is the primary. Of the servers, only that of n2 has a process."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name, text in {"client": CLIENT, "attrd_updater": ATTRD_UPDATER, **OTHER_TOOLS}.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)
        self.program = folder / "mariadbd"
        shutil.copy("/bin/sleep", self.program)
        self.process = subprocess.Popen([self.program, "3600"])
        (folder / "pid").write_text(f"{self.process.pid}\n")
        self.agent = Agent(
            folder, "ocf/heartbeat", "MariaDBReplication", "n2", node_list="n1 n2 n3", replication_passwd="secret",
            client_binary=str(folder / "client"), binary=str(self.program), pid=str(folder / "pid"),
            datadir=str(folder), CRM_meta_interval="5000",
        )  # fmt: skip
        self.agent.environment["HA_SBIN_DIR"] = str(folder)
        self.agent.environment["PATH"] = f"{folder}:{self.agent.environment['PATH']}"
        self.set_answers(n1=answer(1, writable=1), n2=answer(2), n3=answer(3))
        self.set_scores(n1="1000", n2="100", n3="100")
        self.set_binlog_filters("", "")

    def set_binlog_filters(self, only: str, ignored: str) -> None:
        header = "File\tPosition\tBinlog_Do_DB\tBinlog_Ignore_DB"
        (self.folder / "master-status").write_text(f"{header}\nbinlog.000001\t4\t{only}\t{ignored}\n")

    def set_answers(self, **answers: str) -> None:
        """Set what each node's server answers. That of n2 gives root the same answer, unless `root` has another."""
        for login, text in (({"root": answers["n2"]} if "n2" in answers else {}) | answers).items():
            (self.folder / f"answer-{login}").write_text(f"{text}\n")

    def set_tables(self, **tables: str) -> None:
        """Set the InnoDB tables of each login's server, such as shop/orders."""
        for login, names in tables.items():
            (self.folder / f"tables-{login}").write_text("\n".join(["name", *names.split(), ""]))

    def age_note(self, name: str, seconds: int) -> None:
        (note,) = self.folder.glob(f"n2/*.{name}")
        pid, since, text = note.read_text().split()
        note.write_text(f"{pid} {int(since) - seconds} {text}\n")

    def set_scores(self, **scores: str) -> None:
        for node, score in scores.items():
            (self.folder / f"score-{node}").write_text(score)

    def make_n2_the_primary(self) -> None:
        self.set_answers(n1=answer(1, Master_Host="n2"), n2=answer(2, writable=1), n3=answer(3, Master_Host="n2"))
        self.set_scores(n1="100", n2="1000")

    def score(self, node: str = "n2") -> str:
        return (self.folder / f"score-{node}").read_text().strip()

    @property
    def statements(self) -> str:
        return (self.folder / "statements").read_text()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
