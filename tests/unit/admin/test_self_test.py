# SPDX-License-Identifier: GPL-2.0-or-later
"""The refusals and the verdicts of `ha cluster self-test`.

Files below a root directory stand in for the kernel's. tests/machines/test_self_test.py runs the command.
"""

import contextlib
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from ha.admin.kit.shell import Shell
from ha.admin.nodes.requests import Identity, Machine, Settings
from ha.admin.self_test import ports, reading, verdicts
from ha.admin.self_test.pair import only_self_test, require_empty
from ha.admin.self_test.requests import CLUSTER, Description, Observation, Process, System
from ha.admin.setup.plan import Address
from ha.cli.ha import self_test as command
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root

RHEL = System("RHEL 9", "5.14", "x86_64", "3.12.5", "0.4.0", "enforcing", "on", "firewalld")
PUNCTUAL = Process("cluster_t", is_real_time=True, has_locked_memory=True)
RUNNING = Observation("boot", PUNCTUAL, True, dict.fromkeys(("apphbd", "heartbeat", "ccm"), PUNCTUAL), 0, ())
STOPPED = replace(RUNNING, node=None, workers={})
DENIED = (
    'avc: denied { write } for comm="rmd" name="boot_id" dev="tmpfs" scontext=system_u:system_r:init_t:s0 '
    "tcontext=system_u:object_r:cluster_var_run_t:s0 tclass=file permissive=0"
)


def pair(first, second=None):
    return {"n1": first, "n2": second or first}


def write(root, path, text):
    root.path(path).parent.mkdir(parents=True, exist_ok=True)
    root.path(path).write_text(text)


def record(at_s, pid, text=DENIED):
    text = text.replace("avc: denied", "avc:  denied ").replace("for ", f"for  pid={pid} ")
    return f"type=AVC msg=audit({at_s}.123:{pid}): {text.replace(' scontext', f' ino={pid} scontext')}\n"


@pytest.fixture
def root(short_path):
    write(made := Root(str(short_path)), "/sys/fs/selinux/enforce", "1")
    return made


def test_each_denial_of_the_cluster_during_the_test_is_read_once(root):
    foreign = DENIED.replace("rmd", "httpd").replace("cluster_var_run_t", "etc_t")
    earlier, rotated = DENIED.replace("write", "read"), DENIED.replace("write", "open")
    write(root, "/var/log/audit/audit.log.1", record(999, 1, earlier) + record(1001, 2, rotated))
    granted = record(1004, 6).replace("denied", "granted")
    write(root, "/var/log/audit/audit.log", record(1002, 3) + record(1002, 4, foreign) + record(1003, 5) + granted)
    assert reading.denials(root, 1000) == (rotated, DENIED)


def test_a_denial_is_found_in_each_form_of_the_journal_and_inside_a_record_of_systemd():
    assert reading.denials_in([f"AVC {DENIED}", f"audit: type=1400 audit(1.2:3): {DENIED}"]) == (DENIED,)
    of_systemd = "avc: denied { start } for scontext=system_u:system_r:cluster_t:s0 tclass=service'"
    line = f'type=USER_AVC msg=audit(1.2:3): pid=1 uid=0 msg=\'{of_systemd}\x1dUID="root"'
    assert reading.denials_in([line]) == (of_systemd,)


def test_the_workers_of_one_rmd_are_read_from_the_kernel(root):
    def add(pid, name, parent, policies, locked_kb):
        for thread, policy in enumerate(policies, pid):
            stat = f"{pid} ({name}) S {parent} {'0 ' * 36}{policy} 0 0\n"
            write(root, f"/proc/{pid}/task/{thread}/stat", stat)
        write(root, f"/proc/{pid}/stat", stat)
        write(root, f"/proc/{pid}/status", f"VmLck:\t{locked_kb:8} kB\n")
        write(root, f"/proc/{pid}/attr/current", "system_u:system_r:cluster_t:s0\0")

    add(10, "ha-apphbd n1", 5, [os.SCHED_RR], 4096)
    add(20, "ha-ccm n1", 5, [os.SCHED_OTHER, os.SCHED_FIFO], 0)
    add(30, "ha-cib n1) (", 5, [os.SCHED_BATCH], 0)
    add(40, "ha-heartbeat p1", 6, [os.SCHED_RR], 4096)
    unlocked = replace(PUNCTUAL, has_locked_memory=False)
    assert reading.workers(root, 5) == {
        "apphbd": PUNCTUAL,
        "ccm": unlocked,
        "cib": replace(unlocked, is_real_time=False),
    }


def test_the_mode_of_selinux_is_read_from_the_kernel(root):
    assert reading.selinux_mode(root) == "enforcing"
    write(root, "/sys/fs/selinux/enforce", "0")
    assert reading.selinux_mode(root) == "permissive"
    root.path("/sys/fs/selinux/enforce").unlink()
    assert (reading.selinux_mode(root), reading.denials(root, 0)) == ("off", ())


@pytest.mark.parametrize(
    ("mode", "history", "result", "words"),
    [
        ("enforcing", [RUNNING, STOPPED], "passed", "cluster_t"),
        ("enforcing", [STOPPED], "not checked", "have not run"),
        ("permissive", [RUNNING], "not checked", "permissive on n2"),
        ("off", [replace(RUNNING, node=replace(PUNCTUAL, domain=""))], "not checked", "off on n2"),
        ("enforcing", [replace(RUNNING, node=replace(PUNCTUAL, domain="init_t"))], "failed", "domain init_t on n2"),
        ("enforcing", [replace(STOPPED, denials=(DENIED,))], "failed", f"on n2: {DENIED}"),
        ("permissive", [replace(RUNNING, denials=(DENIED,)), RUNNING], "failed", f"on n2: {DENIED}"),
        ("enforcing", [replace(RUNNING, denials=tuple(map(str, range(25))))], "failed", "19\nand 5 more"),
    ],
)
def test_selinux_passes_only_if_it_has_confined_running_nodes_without_a_denial(mode, history, result, words):
    outcome = verdicts.selinux(pair(RHEL, replace(RHEL, selinux=mode)), [pair(RUNNING, each) for each in history])
    assert outcome.result == result and words in outcome.detail


@pytest.mark.parametrize(("mode", "result"), [("on", "passed"), ("off", "not checked"), ("kernel only", "failed")])
def test_fips_mode_passes_only_if_both_nodes_use_it(mode, result):
    assert verdicts.fips(pair(RHEL, replace(RHEL, fips=mode))).result == result


def test_missing_priority_and_unlocked_memory_are_named():
    workers = {"apphbd": replace(PUNCTUAL, is_real_time=False), "heartbeat": replace(PUNCTUAL, has_locked_memory=False)}
    seen = pair(RUNNING, replace(RUNNING, workers=workers))
    priority, memory = verdicts.real_time(seen, "heartbeat").detail.splitlines()
    assert "priority on n2 for apphbd, ccm," in priority and "memory on n2 for heartbeat," in memory
    assert verdicts.real_time(seen, "corosync") == verdicts.Outcome("failed", priority)
    assert verdicts.real_time(pair(RUNNING), "heartbeat").result == "passed"


@pytest.mark.parametrize(("pids", "result"), [((7, 0), "passed"), *((x, "failed") for x in ((0, 0), (0, 7), (7, 7)))])
def test_the_service_must_run_on_the_wanted_node_alone(pids, result):
    assert verdicts.service(pair(*(replace(RUNNING, service_pid=pid) for pid in pids)), "n1", "").result == result


def test_a_closed_port_fails_with_its_remedy():
    outcome = verdicts.firewall(pair(RHEL), [694], [("n2", Address("192.0.2.2", 694), "Open it")])
    assert (outcome.result, outcome.detail) == ("failed", "no packet reaches UDP port 694 of n2 at 192.0.2.2. Open it")


def free_address():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", 0))
        return Address(*probe.getsockname())


@pytest.mark.parametrize(("token", "wait_s", "arrives"), [(b"ours", 60, True), (b"ours and more", 0.3, False)])
def test_only_the_other_machines_token_shows_an_open_port(token, wait_s, arrives):
    first, second = free_address(), replace(free_address(), host="127.0.0.2")
    with ThreadPoolExecutor() as pool:
        other = pool.submit(ports.exchange, second, first, token, wait_s)
        assert ports.exchange(first, second, b"ours", wait_s) == other.result() == arrives


def node_of(cluster):
    return Machine("boot", (), True, ("ha.cf",), None, Settings(Identity(cluster, "n2"), "heartbeat", (), "key"))


EMPTY = Machine("boot", (), False, (), None, None)


@pytest.mark.parametrize(
    ("machine", "occupying", "is_prepared", "refusal"),
    [
        (EMPTY, (), False, ""),
        (node_of(CLUSTER), ("ha.cf",), True, ""),
        (node_of(CLUSTER), ("ha.cf",), False, "it has node n2 of cluster heartbeat-self-test"),
        (node_of("shop"), ("ha.cf",), True, "it has node n2 of cluster shop"),
        (replace(EMPTY, files=("ha.cf",), mistake="invalid"), ("ha.cf",), True, "it has ha.cf"),
        (EMPTY, ("corosync.conf",), True, "on n2: corosync.conf belongs to a cluster"),
    ],
)
def test_only_an_empty_machine_or_the_remains_of_a_self_test_are_accepted(machine, occupying, is_prepared, refusal):
    with pytest.raises(ClientError, match=refusal) if refusal else contextlib.nullcontext():
        require_empty("n2", machine, Description(RHEL, 0, occupying, is_prepared, is_testing=False))


def test_a_second_self_test_is_refused(root):
    with only_self_test(root), pytest.raises(ClientError, match="a self-test runs"), only_self_test(root):
        pass


NODES = "--node n1=192.0.2.1 --node n2=192.0.2.2"
DEVICES = "fencing: {devices: {power: {agent: fence_playground, params: {socket: /s, pcmk_host_list: n1 n2}}}}\n"


@pytest.mark.parametrize(
    ("arguments", "text", "remains", "code", "words"),
    [
        (NODES, DEVICES, [], Exit.UNSAFE, "cuts the power of n2"),
        (NODES, "", ["n2"], Exit.UNSAFE, "removes an earlier self-test's cluster from n2"),
        (f"{NODES} --yes", f"{DEVICES}resources: {{app: {{agent: Dummy}}}}", [], Exit.DATA_ERROR, "section fencing"),
        (f"{NODES} --yes", "<cib/>", [], Exit.DATA_ERROR, "section fencing"),
        (f"{NODES} --node n3=192.0.2.3", "", [], Exit.USAGE, "needs two machines"),
        (NODES.replace("n1", "n3"), "", [], Exit.USAGE, "this one, n1,"),
        (f"{NODES} --dry-run", DEVICES, [], Exit.OK, "That cuts the power of n2"),
    ],
)
def test_no_check_begins_without_consent_and_valid_input(root, monkeypatch, arguments, text, remains, code, words):
    found = SimpleNamespace(other="n2", systems=pair(RHEL), with_remains=remains, kinds=["virtual"])  # cannot run
    monkeypatch.setattr(command, "Pair", lambda *_: found)
    monkeypatch.setattr(command, "shell_of", lambda *_: Shell(root, "n1"))
    write(root, "/fencing.yaml", text)
    file = ["--fencing", str(root.path("/fencing.yaml"))] if text else []
    result = CliRunner().invoke(command.self_test, [*arguments.split(), *file, "--root", root.prefix])
    assert getattr(result.exception, "code", Exit.OK) == code
    assert words in f"{result.exception}{result.output}"
