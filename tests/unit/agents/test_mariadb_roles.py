# SPDX-License-Identifier: GPL-2.0-or-later
"""What the MariaDB agent reports and does when servers refuse its login, are silent, or could not take over."""

from __future__ import annotations

import contextlib
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.agents.fake_mariadb import DENIED, FULL, SILENT, Servers, answer

PROMOTED, FAILED_PROMOTED, DEGRADED, DEGRADED_PROMOTED = 8, 9, 190, 191
NO_HISTORY = {"applied": "", "logged": "", "Gtid_IO_Pos": "", "Master_Host": "", "marked": 1}
OWN_SENDERS = "8/replication@192.0.2.1,7/replication@192.0.2.3"


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Servers]:
    with contextlib.closing(Servers(tmp_path)) as servers:
        yield servers


REPLICAS = {
    "healthy": ({}, {}, "100", ""),
    "the primary is lost": ({"n1": SILENT}, {}, "100", ""),
    "the primary's connection has ended": (
        {"n1": SILENT, "n2": answer(2, Slave_IO_Running="Connecting")}, {}, "100", "cannot log in to the primary",
    ),
    "the primary refuses": ({"n1": DENIED}, {}, "100", "on n1 as replication: Access denied"),
    "slow": ({"n2": answer(2, Seconds_Behind_Master=11)}, {}, "10", ""),
    "filters": ({"n2": answer(2, Replicate_Do_DB="shop")}, {}, "100", "replicate_*"),
    "no sync": ({"n2": answer(2, durable=0)}, {}, "100", "sync_binlog"),
    "the other is stopped": ({}, {"n3": ""}, "-1", "needs the server on n3"),
    "the other is in its crash recovery": ({}, {"n3": "-1000000"}, "-1", "needs the server on n3"),
    "the other cannot log in": ({}, {"n3": "-2"}, "-1", "needs the server on n3"),
    "the other has crashed": ({"n3": answer(3, marked=1)}, {}, "-1", "may lack confirmed writes"),
    "the other refuses": ({"n3": DENIED}, {}, "-2", "on n3 as replication: Access denied"),
    "the other is full": ({"n3": FULL}, {}, "-2", "Too many connections"),
    "the other fails the handshake": ({"n3": "ERROR 2026 (HY000): TLS/SSL error: no cipher"}, {}, "-2", "no cipher"),
    "the other is silent": ({"n3": SILENT}, {}, "-2", "does not answer"),
    "a privilege is revoked": ({"n3": answer(3, grants="REPLICATION SLAVE ADMIN")}, {}, "-2", "lacks REPLICATION"),
    "equal ids": ({"n3": answer(2)}, {}, "-2", "same server_id"),
    "root is refused": ({"root": DENIED}, {}, "-INFINITY", "as root: Access denied"),
    "it catches up": (
        {"n1": answer(1, writable=1, applied="0-1-99"), "n2": answer(2, marked=1)}, {}, "-INFINITY", "catching up",
    ),
}  # fmt: skip


@pytest.mark.parametrize(("answers", "scores", "score", "reason"), REPLICAS.values(), ids=REPLICAS)
def test_a_replica_has_a_positive_score_only_if_it_could_take_over(
    servers: Servers, answers: dict[str, str], scores: dict[str, str], score: str, reason: str
) -> None:
    servers.set_answers(**answers)
    servers.set_scores(**scores)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED if reason else 0, score)
    assert reason in servers.agent.reason


def test_a_replica_that_applies_nothing_could_not_take_over(servers: Servers) -> None:
    servers.set_answers(n2=answer(2, Gtid_IO_Pos="0-1-12"))
    assert servers.agent("monitor") == 0
    servers.age_note("applied", 10)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert "applied nothing" in servers.agent.reason
    servers.set_answers(n2=answer(2, Gtid_IO_Pos="0-1-12", applied="0-1-10"))
    assert (servers.agent("monitor"), servers.score()) == (0, "100")


@pytest.mark.parametrize("refusal", [DENIED, FULL])
def test_a_server_that_refuses_all_logins_keeps_its_last_role(servers: Servers, refusal: str) -> None:
    assert servers.agent("monitor") == 0
    servers.set_answers(n2=refusal)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert refusal.partition(": ")[2] in servers.agent.reason

    servers.make_n2_the_primary()
    assert servers.agent("monitor") == PROMOTED
    servers.set_answers(n2=refusal)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED_PROMOTED, "1000")
    assert servers.process.poll() is None


def test_an_unknown_role_never_counts_as_demoted(servers: Servers) -> None:
    servers.set_answers(n2=DENIED)
    servers.agent.environment["OCF_RESKEY_CRM_meta_interval"] = "0"
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    assert servers.agent("demote") == 1
    assert "Access denied" in servers.agent.reason
    assert servers.process.poll() is None


def test_a_server_that_refuses_the_login_does_not_count_in_an_election(servers: Servers) -> None:
    servers.set_answers(n1=SILENT, n3=DENIED)
    assert servers.agent("promote") == 1
    assert "Access denied" in servers.agent.reason
    assert "read_only = OFF" not in servers.statements


def test_a_promotion_withdraws_the_score_of_a_replica_that_has_not_caught_up(servers: Servers) -> None:
    servers.set_answers(n1=answer(1), n3=answer(3, marked=1, applied="0-1-5", logged="0-1-5", Gtid_IO_Pos="0-1-5"))
    assert servers.agent("promote") == 0
    assert "read_only = OFF" in servers.statements
    assert (servers.score("n1"), servers.score("n3")) == ("-1", "-1")


def test_a_server_that_lacks_writes_is_chosen_last_and_never_again_once_it_cannot_fetch_them(servers: Servers) -> None:
    behind = {"applied": "0-1-5", "logged": "0-1-5", "Gtid_IO_Pos": "0-1-5", "Slave_IO_Running": "No"}
    servers.set_scores(n1="100")
    servers.set_answers(n1=answer(1), n2=answer(2, **behind))
    assert (servers.agent("monitor"), servers.score()) == (0, "10")
    servers.set_answers(n2=answer(2, **behind, Last_IO_Errno=1236))
    assert servers.agent("promote") == 1
    servers.set_answers(n2=answer(2, **behind))
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert re.search("cannot fetch what n[13] has more", servers.agent.reason)
    shutil.rmtree(servers.folder / "n2")  # as a reboot does
    assert servers.agent("promote") == 1
    assert re.search("cannot fetch what n[13] has more", servers.agent.reason)
    servers.set_answers(n2=answer(2, Slave_IO_Running="No"))
    assert (servers.agent("monitor"), servers.score()) == (0, "100")


@pytest.mark.parametrize("state", [{"clients": 0}, {"waiting": 1}], ids=str)
def test_a_primary_whose_commits_wait_is_unavailable(servers: Servers, state: dict[str, int]) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, **state))
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    assert servers.agent.reason.startswith("unavailable: no replica")


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({"n1": answer(1), "n2": answer(2, **NO_HISTORY)}, "is empty"),
        ({"n1": SILENT, "n2": answer(2, **NO_HISTORY), "n3": answer(3, **NO_HISTORY)}, "no answer from n1"),
        ({"n1": SILENT, "n3": answer(3, **NO_HISTORY)}, "only on a server that does not answer: n1"),
    ],
    ids=["it is empty", "the first start lacks a server", "only an empty server agrees"],
)
def test_the_score_and_the_promotion_refuse_alike(servers: Servers, answers: dict[str, str], reason: str) -> None:
    servers.set_answers(**{"n2": answer(2, Slave_IO_Running="No")} | answers)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert reason in servers.agent.reason
    assert servers.agent("promote") == 1
    assert reason in servers.agent.reason
    assert "read_only = OFF" not in servers.statements


def test_a_server_that_began_empty_needs_all_tables_of_the_primary(servers: Servers) -> None:
    (servers.folder / "ha-new").write_text("yes\n")
    servers.set_tables(n1="shop/new shop/old", root="shop/new")
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert "lacks the table shop.old of n1" in servers.agent.reason
    servers.set_answers(n1=SILENT)
    assert servers.agent("promote") == 1
    servers.set_answers(n1=answer(1, writable=1))
    servers.set_tables(root="shop/old shop/new")
    assert (servers.agent("monitor"), servers.score()) == (0, "100")


def test_the_first_primary_is_not_a_server_without_the_existing_data(servers: Servers) -> None:
    (servers.folder / "ha-new").write_text("yes\n")
    servers.set_answers(**{f"n{number}": answer(number, **NO_HISTORY) for number in (1, 2, 3)})
    servers.set_tables(n1="shop/old", n3="", root="")
    assert servers.agent("promote") == 1
    assert "lacks the table shop.old of n1" in servers.agent.reason


@pytest.mark.parametrize(
    ("position", "was_primary", "is_sole"), [("0-2-10", False, False), ("0-2-10", True, True), ("0-3-10", False, True)]
)
def test_no_copy_is_advised_over_acknowledged_writes(
    servers: Servers, position: str, was_primary: bool, is_sole: bool
) -> None:
    if was_primary:
        servers.make_n2_the_primary()
        assert servers.agent("monitor") == PROMOTED
    servers.set_scores(n1="1000", n2="100")
    ahead = answer(2, applied=position, logged=position, Slave_IO_Running="No", Last_IO_Errno=1236)
    servers.set_answers(n1=answer(1, writable=1), n2=ahead)
    (servers.folder / "ha-stuck").write_text(f"{position}\n")
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "-INFINITY")
    assert ("ha-mariadb copy" in servers.agent.reason) != is_sole
    assert (servers.folder / "ha-sole-copy").exists() == is_sole


@pytest.mark.parametrize(
    ("senders", "clients", "named", "is_lock_tried"),
    [
        (f"9/reports@192.0.2.9,{OWN_SENDERS}", 2, "", False),
        (f"9/@192.0.2.3,{OWN_SENDERS}", 3, "", False),
        (f"9/reports@192.0.2.9,{OWN_SENDERS}", 3, "reports@192.0.2.9", True),
        ("9/replication@192.0.2.9,7/replication@192.0.2.3", 2, "replication@192.0.2.9", True),
        (f"9/replication@192.0.2.3,{OWN_SENDERS}", 3, "replication@192.0.2.3", False),
    ],
    ids=["asynchronous", "an own connection ends", "another account", "an own replica is down", "from a node"],
)
def test_an_outside_server_that_goes_on_confirming_is_an_error(
    servers: Servers, senders: str, clients: int, named: str, is_lock_tried: bool
) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, clients=clients, senders=senders))
    assert servers.agent("monitor") == (DEGRADED_PROMOTED if named else PROMOTED)
    assert servers.agent.reason.startswith(f"unsafe: a failover can lose writes, because {named} ") == bool(named)
    assert ("ACCOUNT LOCK" in servers.statements) == is_lock_tried


@pytest.mark.parametrize(("port", "code"), [(3306, PROMOTED), (3307, DEGRADED_PROMOTED)])
def test_a_second_server_on_a_node_does_not_pass_for_its_stopped_replica(
    servers: Servers, port: int, code: int
) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, senders=OWN_SENDERS), n3=SILENT)
    servers.set_scores(n3="")
    hosts = ["Server_id Host Port Master_id", "1 192.0.2.1 3306 2", f"22 192.0.2.3 {port} 2", ""]
    (servers.folder / "slave-hosts").write_text("\n".join(hosts).replace(" ", "\t"))
    assert servers.agent("monitor") == code
    assert ("replication@192.0.2.3 confirms commits" in servers.agent.reason) == (port == 3307)


def test_a_clone_with_the_server_id_of_a_replica_does_not_pass_for_it(servers: Servers) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, senders=OWN_SENDERS))
    assert servers.agent("monitor") == PROMOTED
    servers.set_answers(n2=answer(2, writable=1, senders="9/replication@192.0.2.9,7/replication@192.0.2.1"))
    (servers.folder / "slave-hosts").write_text("1\t192.0.2.1\t3306\t2\n3\t192.0.2.9\t3306\t2\n")
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    assert "replication@192.0.2.9 confirms commits" in servers.agent.reason and "ACCOUNT LOCK" in servers.statements


@pytest.mark.parametrize(("statement", "goes_on"), [("FLUSH PRIVILEGES", True), ("DROP TABLE orders", False)])
def test_without_a_primary_a_replica_applies_its_relay_log_after_a_flush(
    servers: Servers, statement: str, goes_on: bool
) -> None:
    stopped = answer(2, applied="0-2-8", logged="0-1-7,0-2-8", Slave_SQL_Running="No", Last_SQL_Errno=1950)
    servers.set_answers(n1=SILENT, n2=stopped)
    events = ["Gtid|1|0|GTID 0-1-7", "Xid|1|0|COMMIT", "Gtid|2|0|GTID 0-2-8", f"Query|2|0|{statement}"]
    (servers.folder / "binlog-events").write_text("".join(f"log|4|{each}\n" for each in events).replace("|", "\t"))
    assert servers.agent("monitor") == DEGRADED
    assert ("gtid_strict_mode = OFF; START SLAVE SQL_THREAD" in servers.statements) == goes_on


def test_a_server_on_a_node_outside_the_list_is_left_alone(servers: Servers) -> None:
    servers.agent.environment["OCF_RESKEY_node_list"] = "n1 n3 n4"
    assert (servers.agent("monitor"), servers.agent("stop")) == (7, 0)
    assert servers.process.poll() is None and not (servers.folder / "statements").exists()


@pytest.mark.parametrize("is_full", [False, True])
def test_a_primary_fails_if_its_commits_hang_although_a_replica_has_them(servers: Servers, is_full: bool) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, waiting=1))
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    servers.age_note("hang", 15)
    if is_full:
        servers.set_answers(n2=FULL)
    assert servers.agent("monitor") == FAILED_PROMOTED
    assert "commits hang" in servers.agent.reason


def test_a_primary_keeps_waiting_for_commits_that_no_replica_has(servers: Servers) -> None:
    servers.make_n2_the_primary()
    servers.set_answers(n2=answer(2, writable=1, waiting=1))
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    servers.age_note("hang", 15)
    servers.set_answers(n2=answer(2, writable=1, waiting=1, applied="0-2-10"))
    assert servers.agent("monitor") == DEGRADED_PROMOTED


def test_a_running_server_gets_the_settings_without_a_warning(servers: Servers) -> None:
    assert servers.agent("monitor") == 0
    assert "SET GLOBAL binlog_format" not in servers.statements
    servers.set_answers(n2=answer(2, adjusted=0))
    assert servers.agent("monitor") == 0
    assert "SET GLOBAL binlog_format = ROW" in servers.statements


def test_each_of_two_servers_warns(servers: Servers) -> None:
    servers.agent.environment["OCF_RESKEY_node_list"] = "n1 n2"
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "100")
    assert "only two servers" in servers.agent.reason
    servers.make_n2_the_primary()
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    assert "only two servers" in servers.agent.reason


@pytest.mark.parametrize(("only", "ignored"), [("shop", ""), ("", "mysql")])
def test_each_server_reports_a_filter_of_its_binary_log(servers: Servers, only: str, ignored: str) -> None:
    servers.set_binlog_filters(only, ignored)
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "100")
    assert "binlog_do_db" in servers.agent.reason
    servers.make_n2_the_primary()
    assert servers.agent("monitor") == DEGRADED_PROMOTED
    assert "binlog_do_db" in servers.agent.reason


def test_a_primary_that_was_made_read_only_names_that_setting(servers: Servers) -> None:
    servers.agent.environment["OCF_RESKEY_CRM_meta_role"] = "Promoted"
    assert servers.agent("monitor") == 0
    assert "read_only" in servers.agent.reason


def test_a_replaced_program_is_reported(servers: Servers) -> None:
    servers.program.unlink()
    assert (servers.agent("monitor"), servers.score()) == (DEGRADED, "100")
    assert "old version" in servers.agent.reason


@pytest.mark.parametrize(("was_replica", "ended_by"), [(True, signal.SIGTERM), (False, signal.SIGKILL)])
def test_only_a_known_replica_is_shut_down_without_a_login(servers: Servers, was_replica: bool, ended_by: int) -> None:
    """The shutdown of a primary would confirm the commits that wait for a replica."""
    if was_replica:
        assert servers.agent("monitor") == 0
    servers.set_answers(n2=DENIED)
    assert servers.agent("stop") == 0
    assert servers.process.poll() == -ended_by


def test_a_stop_kills_a_server_that_freezes_after_its_last_answer(servers: Servers) -> None:
    servers.process.send_signal(signal.SIGSTOP)
    servers.agent.environment["OCF_RESKEY_CRM_meta_timeout"] = "3000"
    assert servers.agent("stop") == 0
    assert servers.process.poll() == -signal.SIGKILL
