# SPDX-License-Identifier: GPL-2.0-or-later
"""corosync.conf means the same to us and to the installed corosync.

The files are generated from a fixed seed. HYPOTHESIS_PROFILE=searching takes a new seed and ten times as many files.
"""

import json
import os
import random
import signal
from pathlib import Path

from tests.bench.lab_stack import COMMANDS, HOUSE
from tests.lab.hosts import Lab, wait_until
from tests.real.support.corosync_confs import HOSTS
from tests.real.support.corosync_host import NEEDS_COROSYNC

pytestmark = NEEDS_COROSYNC

NO_CLUSTER = ("corosync does not count votes", "is listed twice", "corosync ignores the node list")
"""Our errors for files that pass `corosync -t`, and that cannot make a cluster."""


def python(host, *words):
    return host.run([COMMANDS / "python", *map(str, words)], env={"PYTHONPATH": str(HOUSE)}, timeout=900).stdout


def test_the_check_refuses_exactly_the_files_that_corosync_refuses():
    is_searching = os.environ.get("HYPOTHESIS_PROFILE") == "searching"
    seed, factor = (random.randrange(10**6), 10) if is_searching else (0, 1)
    with Lab(1) as lab:
        output = python(lab[1], "-m", "tests.real.programs.corosync_conf_verdicts", seed, 350 * factor, 2 * factor)
    cases = [json.loads(line) for line in output.splitlines()]
    for case in cases:
        errors = [each for each in case["errors"] if not any(text in each for text in NO_CLUSTER)]
        is_same = bool(case["errors"]) if case["is_refused"] else not errors
        assert is_same, f"seed {seed}\n{case['files']}\nours: {case['errors']}\ncorosync: {case['output']}"
    assert len(cases) / 4 < sum(case["is_refused"] for case in cases) < len(cases) * 3 / 4


def nodes(*entries):
    return "nodelist {\n" + "".join(f"node {{\n{entry}\n}}\n" for entry in entries) + "}\n"


def entry(number, more=""):
    return f"ring0_addr: 10.77.0.{number}\nnodeid: {number}\n{more}"


TOTEM, QUORUM = "totem {\nversion: 2\n%s\n}\n", "quorum {\nprovider: corosync_votequorum\n%s\n}\n"
THREE = nodes(entry(1, "name: n1"), entry(2, "name: N2\nquorum_votes: +02"), entry(3))
MEANINGS = (
    (TOTEM % "cluster_name: a # b }\ntoken: 9000\ntoken :\t01001\ntoken_coefficient: 7" + THREE + QUORUM % "", "n1"),
    (TOTEM % "token: 0\nconsensus: 0" + "totem: {\ncluster_name: second\r\n}\n" + THREE + QUORUM % "", "n1"),
    (TOTEM % "token: 5000" + "totem.token: 1\ntotem.cluster_name: dotted\n" + THREE + QUORUM % "", "n1"),
    (TOTEM % "" + THREE + nodes("name: n1-alias") + QUORUM % "", "n1-alias"),
    (TOTEM % "" + nodes(entry(2), entry(1, "name: n1 # this one"), "name: votes-only") + QUORUM % "", "n1"),
    (TOTEM % "" + nodes(entry(2, "name: n2"), entry(1, "name: n1.example")) + QUORUM % "two_node: 1", "n1.example"),
    (TOTEM % "transport: udpu\nclear_node_high_bit: yes" + nodes("ring0_addr: n1-alias") + QUORUM % "", "n1-alias"),
)  # fmt: skip
COMPARE = """
from ha.corosync.io import active, conf
from ha.corosync.io.cmap import Cmap
from ha.root import Root

print(conf.read(Root("")).settings(), conf.own_name(Root("")))
print(Cmap().settings(), active.own_name(Root("")))
"""


def test_the_file_gives_the_settings_and_the_name_that_the_running_corosync_gives():
    with Lab(1) as lab:
        host = lab[1]
        host.write("/etc/hosts", HOSTS)
        for text, name in MEANINGS:
            host.write("/etc/corosync/corosync.conf", text + "logging {\nto_syslog: no\n}\n")
            host.run("corosync")
            wait_until(lambda: host.run("corosync-cmapctl -g totem.version", check=False).returncode == 0, 30)
            from_file, from_corosync = python(host, "-c", COMPARE).splitlines()
            assert (from_file, from_file.split()[-1]) == (from_corosync, name), text
            (daemon,) = host.processes("corosync")
            daemon.signal(signal.SIGKILL)
            # Its lock and sockets last until all threads have ended, which can be after it has become a zombie.
            wait_until(lambda daemon=daemon: not Path(f"/proc/{daemon.pid}").exists(), 30)
