# SPDX-License-Identifier: GPL-2.0-or-later
"""The facts that a node collects, from real files and programs."""

import os
import subprocess
import sys
import threading
import time

import msgspec
import pytest

from ha.cib.language.preflight import Preflight
from ha.drill import trees
from ha.drill.file_systems import FileSystems, Silent
from ha.drill.job import Examination
from ha.drill.model import Plan, Subject
from ha.drill.places import named_paths
from ha.drill.sandbox import Isolation, SandboxError, call_isolated
from ha.drill.units import unit_from
from ha.lrm.msg import Resource
from ha.root import Root
from ha.runner.model import Job
from tests.lab.hosts import wait_until

APP = Resource("app", "ocf", "app", "acme")
AGENT = """#!/bin/sh
[ $1 != meta-data ] || exec echo '<resource-agent><parameters><parameter name="config"><content default="/no/default"/>
    </parameter></parameters></resource-agent>'
touch $HA_ROOT/written
ls $HA_ROOT/run/heartbeat/cib.sock && exit 0
echo "Jan 01 ERROR: $OCF_RESKEY_password has expired" >&2
echo "ocf-exit-reason:cannot log in with $OCF_RESKEY_password" >&2; exit 6
"""


def write(root, path, text, mode=0o755):
    root.path(path).parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    root.path(path).write_text(text)
    root.path(path).chmod(mode)
    return str(root.path(path))


@pytest.fixture
def root(short_path):
    made = Root(str(short_path))
    write(made, "/usr/lib/ocf/resource.d/acme/app", AGENT)
    write(made, "/etc/ha.d/authkeys", "auth 1\n1 sha256 one-long-key\n", 0o600)
    write(made, "/run/heartbeat/cib.sock", "")
    return made


def examined(root, *subjects, starts=None, **options):
    return Examination(root, Plan("salt", 60_000, subjects, **options), starts or {}).report()


@pytest.mark.parametrize(("parameters", "found"), [
    ({"a": "/etc/a", "url": "http://h/a", "ip": "192.0.2.1/24", "nfs": "h:/a", "b": "lrm://"}, {"a": "/etc/a"}),
    ({"options": "-c /a --pid=/b"}, {"options 1": "/a", "options 2": "/b"}),
    ({"dir": "/my files"}, {"dir": "/my", "dir 1": "/my files"}), ({"binary": "mysqld -v"}, {"binary": "mysqld"}),
    *(({"device": value}, {"device": "UUID=1-2"}) for value in ("UUID=1-2", 'UUID="1-2"', "-U 1-2", "-U1-2")),
    ({"device": "-L data"}, {"device": "LABEL=data"}),
])  # fmt: skip
def test_the_paths_in_parameters(parameters, found):
    assert dict(named_paths(parameters)) == found


def test_places_include_the_defaults_and_spare_the_mounts(root):
    os.symlink("/srv/data/a", root.path("/link"))
    parameters = {"binary": write(root, "/a", ""), "link": str(root.path("/link")), "data": "/srv/data"}
    places = examined(root, Subject(APP, parameters, mounts=("/srv/data",))).facts["app"].places
    assert {key: each.state for key, each in places.items()} == {
        "config": "missing", "binary": "present", "link": "supplied", "data": "supplied",
    }  # fmt: skip
    assert places["binary"].kind == "program"
    later = {"app": int(time.time() + 5) * 1000}
    assert not examined(root, Subject(APP, parameters), starts=later).facts["app"].places["binary"].is_new


def test_a_missing_agent_or_unit(root):
    report = examined(root, Subject(Resource("a", "ocf", "none", "acme")), Subject(Resource("b", "systemd", "none")))
    assert [each.missing for each in report.facts.values()] == [
        "the agent ocf:acme:none is not installed", "the unit none is not installed",
    ]  # fmt: skip


def test_what_a_unit_needs():
    lines = [
        "LoadState=loaded", "ExecStartPre={ path=/may/fail ; argv[]=x ; ignore_errors=yes ; pid=0 }",
        "ExecStart={ path=/usr/sbin/a b ; argv[]=a ; ignore_errors=no ; pid=0 }",
        "EnvironmentFiles=/etc/a (ignore_errors=no)", "EnvironmentFiles=/etc/b (ignore_errors=yes)",
    ]  # fmt: skip
    assert unit_from("\n".join(lines)).needs == {"ExecStart 0": "/usr/sbin/a b", "EnvironmentFile 1": "/etc/a"}
    assert not unit_from("\n".join([*lines, "RootDirectory=/jail"])).needs


@pytest.mark.parametrize(("lines", "needed"), [
    (["WorkingDirectory=/srv/a"], ["/srv/a"]), (["WorkingDirectory=!/srv/a"], []), (["WorkingDirectory=~"], []),
    (["WorkingDirectory=/var/lib/a", "StateDirectory=a"], []),
])  # fmt: skip
def test_the_working_directory_of_a_unit(lines, needed):
    assert list(unit_from("\n".join(lines)).needs.values()) == needed


@pytest.mark.parametrize(("lines", "unknown"), [
    (["User=root", "Group=54321", "SupplementaryGroups="], ()), (["User=absent", "DynamicUser=yes"], ()),
    (["User=absent", "SupplementaryGroups=root gone"], ("the user absent", "the group gone")),
])  # fmt: skip
def test_the_accounts_of_a_unit(lines, unknown):
    assert unit_from("\n".join(lines)).unknown_accounts() == unknown


def test_a_missing_secret(root):
    subject = Subject(APP, {"password": "lrm://"}, validation_timeout_ms=60_000)
    assert examined(root, subject).facts["app"].validation.lacks_secret


def test_validate_all_is_isolated_or_left_out(root):
    subject = Subject(APP, {"password": "hunter2"}, validation_timeout_ms=60_000)
    outcome = examined(root, subject).facts["app"].validation
    assert not root.path("/written").exists()
    try:
        call_isolated(root, Job(id="", argv=("/bin/true",), timeout_ms=60_000), Isolation(is_sealed=True))
    except SandboxError:
        assert outcome.fate == "skipped" and "cannot be isolated" in outcome.reason
    else:
        assert (outcome.fate, outcome.code, outcome.refused_writes) == ("failed", 6, 1)
        assert "cannot log in" in outcome.reason and "hunter2" not in outcome.reason
        assert outcome.reason.endswith(" has expired")
    assert examined(root, subject, budget_ms=0).facts["app"].validation.fate == "postponed"


@pytest.mark.parametrize(("script", "timeout_ms", "fate", "names_supplied"), [
    ("true", 60_000, "passed", False), ("exec sleep 60", 50, "timeout", False), (None, 60_000, "unusable", False),
    ("echo cannot open /srv/data/a with hunter2; false", 60_000, "failed", True),
    ("echo /srv/database 192.0.2.10; false", 60_000, "failed", False),
])  # fmt: skip
def test_a_preflight(root, script, timeout_ms, fate, names_supplied):
    if script:
        write(root, "/etc/ha.d/check.d/fit", f"#!/bin/sh\n{script}\n")
    preflight, supplied = Preflight("fit", (), timeout_ms), ("/srv/data", "192.0.2.1")
    outcome = examined(root, Subject(APP, {"password": "hunter2"}, preflight=preflight, supplied=supplied))
    outcome = outcome.facts["app"].preflight
    assert (outcome.fate, outcome.names_supplied) == (fate, names_supplied) and "hunter2" not in outcome.reason


def test_what_a_preflight_leaves_in_a_session_of_its_own_is_killed(root):
    marker = root.path("/pid")
    leave = f"setsid sh -c 'sleep 250 & echo $! >{marker}; wait' &"  # as `su -c` does
    write(root, "/etc/ha.d/check.d/fit", f"#!/bin/sh\n{leave}\nuntil [ -s {marker} ]; do sleep 0.01; done\n")
    plan = Plan("salt", 60_000, (Subject(APP, preflight=Preflight("fit", (), 60_000)),))
    stdin, environment = msgspec.json.encode(plan) + b"\n{}\n", {"HA_ROOT": root.prefix}
    subprocess.run([sys.executable, "-m", "ha.drill"], input=stdin, env=environment, capture_output=True, check=True)
    wait_until(lambda: not os.path.exists(f"/proc/{marker.read_text().strip()}/cwd"), 20, what="its end")


def test_the_digest_of_a_file_depends_on_its_content_and_on_the_key(root):
    file, folder = write(root, "/conf/password", "hunter2"), str(root.path("/conf"))
    os.mkfifo(root.path("/conf/pipe"))
    os.symlink("/nowhere", os.fsencode(folder) + b"/\xff")

    def digest():
        report = examined(root, Subject(APP, preflight=Preflight(same=(folder,))))
        assert b"hunter2" not in msgspec.json.encode(report)
        return report.trees[0].digests[file]

    first = digest()
    assert digest() == first
    write(root, "/conf/password", "hunter3")
    assert (second := digest()) != first
    write(root, "/etc/ha.d/authkeys", "auth 1\n1 sha256 another-key\n", 0o600)
    assert digest() != second


def test_a_tree_has_a_limit(root, monkeypatch):
    monkeypatch.setattr(trees, "MAX_FILES", 2)
    assert "more than 2 files" in trees.read_tree(FileSystems(), root.prefix, (), b"").failure


def test_a_mount_that_does_not_answer_is_asked_once():
    file_systems, server = FileSystems(timeout_s=0.01), threading.Event()
    for reader in (server.wait, pytest.fail):
        with pytest.raises(Silent):
            file_systems.read("/proc/a", reader)
    server.set()
