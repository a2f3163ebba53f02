# SPDX-License-Identifier: GPL-2.0-or-later
"""Which MariaDB server may be promoted, and how the agent and its command treat bad input."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from tests.unit.agents.test_shipped_agents import RESOURCES, Agent

STOCK_LIBRARY = Path("/usr/lib/ocf/lib/heartbeat/mysql-common.sh")


def call(*words: str) -> subprocess.CompletedProcess[str]:
    line = ["sh", "-c", '. "$0" && "$@"', RESOURCES / "lib/mariadb-gtids.sh", *words]
    done = subprocess.run(line, capture_output=True, text=True, check=False)
    assert not done.stderr
    return done


def server(name: str, history: str, lost_from: str = "-") -> str:
    """Describe a server whose position is the last GTID of its history."""
    return f"{name}/{lost_from}/{history.split(',')[-1]}/{history}"


@pytest.mark.parametrize(
    ("history", "wanted", "is_held"),
    [
        ("0-1-10", "0-1-9", True),
        ("0-1-9", "0-1-10", False),
        ("0-1-5,0-2-20", "0-1-6", False),
        ("0-1-5,0-2-20", "0-1-5,0-2-20", True),
        ("0-1-5", "0-1-5,1-1-1", False),
        ("0-11-5", "0-1-5", False),
        ("0-1-9007199254740992", "0-1-9007199254740993", False),
        ("-", "-,-", True),
        ("-", "0-1-1", False),
    ],
)
def test_a_history_holds_only_its_own_transactions(history: str, wanted: str, is_held: bool) -> None:
    assert (call("holds", history, wanted).returncode == 0) == is_held


STALE, NEW = "0-1-105", "0-1-100,0-2-102"
"""n1 was lost with five unconfirmed transactions, and n2 has written two since."""
EMPTY = {name: server(name, "-", "@empty") for name in ("n1", "n2", "n3")}
CASES = {
    "new installations": (list(EMPTY.values()), "n2"),
    "a new installation is missing": ([EMPTY["n2"], EMPTY["n3"]], ""),
    "replicas of a primary that has never written": ([server("n2", "-"), server("n3", "-")], "n2"),
    "this one is reinstalled": ([server("n1", "0-1-9"), EMPTY["n2"], server("n3", "0-1-9")], ""),
    "a reinstalled server is no second copy": ([server("n2", "0-1-9"), EMPTY["n3"]], ""),
    "both others are reinstalled": ([EMPTY["n1"], server("n2", "0-1-9"), EMPTY["n3"]], "n2"),
    "a reinstalled server settles no conflict": ([server("n1", NEW), server("n2", STALE), EMPTY["n3"]], ""),
    "equal replicas": ([server("n3", "0-1-9"), server("n2", "0-1-9")], "n2"),
    "the other replica is ahead": ([server("n2", "0-1-9"), server("n3", "0-1-10")], "n3"),
    "the other replica is behind": ([server("n2", "0-1-9"), server("n3", "0-1-8")], "n2"),
    "the former primary is ahead": ([server("n1", "0-1-12"), server("n2", "0-1-9"), server("n3", "0-1-10")], "n1"),
    "two are missing": ([server("n2", "0-1-9")], ""),
    "the other has lost its relay log": ([server("n2", "0-1-9"), server("n3", "0-1-8", "n1")], ""),
    "this one has lost its relay log": ([server("n2", "0-1-9", "n1"), server("n3", "0-1-9")], ""),
    "a cold start without the primary": ([server("n2", "0-1-9", "n1"), server("n3", "0-1-9", "n1")], ""),
    "a cold start without a replica": ([server("n1", "0-1-12"), server("n2", "0-1-9", "n1")], "n1"),
    "a stale primary is left out": ([server("n1", STALE), server("n2", NEW), server("n3", "0-1-100", "n2")], "n2"),
    "a stale primary is no second copy": ([server("n1", STALE), server("n2", NEW)], ""),
    "this one has a write of its own": (
        [server("n1", "0-1-9"), server("n2", "0-1-8,0-2-9"), server("n3", "0-1-9")],
        "",
    ),
}


@pytest.mark.parametrize(("answers", "expected"), CASES.values(), ids=CASES)
def test_n2_catches_up_only_from_a_server_with_every_confirmed_write(answers: list[str], expected: str) -> None:
    done = call("complete_server", "n2", "3", *answers)
    assert (done.stdout.strip(), done.returncode) == (expected, 0 if expected else 1)


def test_a_stale_primary_is_not_promoted_for_its_higher_number() -> None:
    answers = [server("n1", STALE), server("n2", NEW), server("n3", "0-1-100", "n2")]
    assert call("complete_server", "n1", "3", *answers).returncode == 1


@pytest.mark.parametrize(
    ("parameters", "code", "reason"),
    [
        ({"node_list": "n1"}, 6, "at least two nodes"),
        ({"replication_passwd": ""}, 6, "a password"),
        ({"replication_passwd": "ü" * 48 + "x"}, 2, "at most 96 bytes"),
        ({"node_list": "n1 n2' n3"}, 6, "invalid node_list"),
        ({"node_list": "n1 n2 n1"}, 6, "names n1 twice"),
        ({"replication_user": "a b"}, 6, "replication_user"),
        ({"replication_port": "1; DROP"}, 6, "invalid replication_port"),
        ({"node_list": "n2 n3 n11"}, 2, "node_list lacks n1"),
    ],
)
def test_invalid_parameters_are_named(tmp_path: Path, parameters: dict[str, str], code: int, reason: str) -> None:
    valid = {"node_list": "n1 n2 n3", "replication_passwd": "secret"}
    agent = Agent(tmp_path, "ocf/heartbeat", "MariaDBReplication", **valid | parameters)
    assert agent("validate-all") == code
    assert reason in agent.reason


@pytest.mark.skipif(not STOCK_LIBRARY.exists(), reason="needs the package resource-agents")
@pytest.mark.parametrize(
    ("version", "least"),
    [("10.6.18", "10.6.19"), ("10.11.6", "10.11.9"), ("11.4.2", "11.4.3"), ("10.11.14", ""), ("12.1.2", "")],
)
def test_the_validation_refuses_a_version_that_is_known_not_to_work(tmp_path: Path, version: str, least: str) -> None:
    program = tmp_path / "mariadbd"
    program.write_text(f"#!/bin/sh\necho 'mariadbd  Ver {version}-MariaDB-0+deb12u1 for debian-linux-gnu'\n")
    program.chmod(0o755)
    files = {"binary": str(program), "client_binary": "true", "config": str(program), "datadir": str(tmp_path)}
    logins = {"replication_passwd": "secret", "user": "root", "group": "root"}
    agent = Agent(tmp_path, "ocf/heartbeat", "MariaDBReplication", node_list="n1 n2", **files, **logins)
    assert agent("validate-all") == (5 if least else 0)
    assert (f"install {least} or later" in agent.reason) == bool(least)


def test_the_server_gets_the_surroundings_of_its_unit_and_nothing_of_the_agent(tmp_path: Path) -> None:
    (tmp_path / "file").write_text('# a comment\nFROM_FILE="it\'s $HOME"\n')
    unit = f"""LoadState=loaded
UMask=0027
OOMScoreAdjust=321
LimitNOFILE=777
Environment=TZ=UTC "WORDS=a b"
EnvironmentFiles={tmp_path}/file (ignore_errors=yes)
EnvironmentFiles={tmp_path}/absent (ignore_errors=yes)"""
    tools = {
        "systemctl": f"[ $1 = show ] && echo '{unit}' || echo LANG=C.UTF-8",
        "setpriv": 'while [ $# != 0 ] && [ "$1" != env ]; do shift; done; exec "$@"',
    }
    for name, text in tools.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    server = "umask; ulimit -n; cat /proc/self/oom_score_adj; env"
    line = ["sh", "-c", '. "$0" && become_service "$1"', RESOURCES / "lib/mariadb-service.sh", server]
    own = {"PATH": f"{tmp_path}:/usr/bin:/bin", "OCF_RESKEY_user": "root", "OCF_RESKEY_replication_passwd": "secret"}
    umask, files, oom_score, *variables = subprocess.check_output(line, env=own, text=True).splitlines()
    assert (umask, files, oom_score) == ("0027", "777", "321")
    environment = dict(each.split("=", 1) for each in variables)
    assert environment.pop("PATH").startswith("/usr/local/sbin:/usr/local/bin:")
    expected = {"LANG": "C.UTF-8", "TZ": "UTC", "WORDS": "a b", "FROM_FILE": "it's $HOME", "USER": "root", "PWD": "/"}
    assert expected.items() <= environment.items()
    assert environment.keys() - expected.keys() == {"HOME", "LOGNAME", "SHELL"}


@pytest.mark.parametrize("folder", ["state", "a-file/state"], ids=["noted", "the note cannot be written"])
def test_the_addresses_of_the_clusters_replicas_add_up(tmp_path: Path, folder: str) -> None:
    (tmp_path / "a-file").touch()
    script = """for library in gtids process confirmations; do . "$0/mariadb-$library.sh"; done
        state_dir=$1 notes=$1/notes server_pid=4711
        add_own_addresses '192.0.2.1 192.0.2.2'; add_own_addresses '192.0.2.2 192.0.2.3'; echo "$own_addresses"
    """
    line = ["sh", "-c", script, RESOURCES / "lib", tmp_path / folder]
    assert subprocess.check_output(line, text=True) == "192.0.2.1 192.0.2.2 192.0.2.3\n"


def test_a_probe_without_a_server_needs_no_program(tmp_path: Path) -> None:
    agent = Agent(tmp_path, "ocf/heartbeat", "MariaDBReplication", pid=str(tmp_path / "pid"), client_binary="none")
    assert agent("monitor") == 7
    (tmp_path / "pid").write_text(f"{os.getpid()}\n")
    assert agent("monitor") == 7, "the pid belongs to another program"


@pytest.mark.parametrize(
    ("words", "code"), [("", 2), ("cpy", 2), ("copy a b", 2), ("copy --forse", 2), ("--help", 0), ("copy --help", 0)]
)
def test_the_command_only_prints_its_usage_for_other_words(words: str, code: int) -> None:
    done = subprocess.run([RESOURCES / "lib/mariadb", *words.split()], capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert (done.stderr or done.stdout).startswith("usage: ha-mariadb copy")
