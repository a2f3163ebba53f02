# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node learns from a real process, and what counts in its files. tests/machines/test_standby.py has /etc."""

import os
import select
import shutil
import socket
import subprocess
import sys
import time

import msgspec
import pytest

from ha.drill import node, ports, processes, settings, uses
from ha.drill.file_systems import FileSystems
from ha.drill.holdings import read_holdings
from ha.drill.keys import Keys, read_keys
from ha.drill.model import Listener, Plan, Subject, Use
from ha.drill.packages import Packages
from ha.drill.starts import Starts, starts_of
from ha.drill.units import condition_paths, unit_from
from ha.lrm.msg import Resource
from ha.root import Root
from tests.certificates import certificate_and_key

PACKAGES = Packages({"PATH": "/usr/bin:/bin"})
SERVER = "import socket, sys\nserver = socket.create_server(('127.0.0.1', 0))\nprint(flush=True)\nsys.stdin.read()\n"


def test_a_service_shows_the_files_that_it_needs_and_no_other_argument(tmp_path, monkeypatch):
    monkeypatch.setattr(uses, "_VOLATILE", ())  # the test's folder is one of them
    monkeypatch.setattr(uses, "_DATA", ())
    monkeypatch.setattr(processes, "_RUNNER", "no runner")  # a test that calls an agent gives pytest that title
    name, now_s = f"app{os.getpid()}", time.time()
    for file, age_s in {"app.py": 900, "app.conf": 900, "made.conf": 300, "app.log": 900, "data": -900}.items():
        (tmp_path / file).write_text(SERVER)
        os.utime(tmp_path / file, (now_s - age_s,) * 2)
    command = [sys.executable, "app.py", f"--config={tmp_path}/app.conf", "made.conf", "app.log", "./data", "/hunter2"]
    starts = Starts(spans=((int(now_s - 301) * 1000, int(now_s - 299) * 1000),))
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, cwd=tmp_path, env={"HA_RESOURCE": name}, **pipes) as process:
        process.stdout.readline()
        service = uses.Service(Subject(Resource(name, "ocf", "app", "acme")), None, starts)
        use = uses.read_uses({name: service, "stopped": service}, FileSystems(), PACKAGES).pop(name)
    assert use.inputs == use.settings == (f"{tmp_path}/app.py", f"{tmp_path}/app.conf")
    assert use.memory_kib > 1000 and not use.packages and b"hunter2" not in msgspec.json.encode(use)


def held(tmp_path, content):
    (file := tmp_path / "app.conf").write_bytes(content)
    plan = Plan(
        "", 0, uses={"app": Use(settings=(str(file), "/absent"))}, node_words=("n1", "n2", "10.0.0.1", "10.0.0.2")
    )
    holdings = read_holdings(plan, Keys(b"k" * 32), FileSystems(), PACKAGES)["app"]
    assert list(holdings.files) == [str(file)] and b"hunter2" not in msgspec.json.encode(holdings)
    return holdings.files[str(file)]


@pytest.mark.parametrize(("other", "is_same"), [
    (b"name N2.example.com\nlisten 10.0.0.2:80\npassword hunter2\n", True),
    (b"# Written today.\r\n\r\n\tname   n1.example.com\r\nlisten 10.0.0.1:80\r\npassword hunter2", True),
    (b"\xef\xbb\xbf# caf\xe9\nname n1.example.com\nlisten 10.0.0.1:80\npassword hunter2\n", True),
    (b"name n1.example.com\nlisten 10.0.0.11:80\npassword hunter2\n", False),
    (b"name n1.example.com\nlisten 10.0.0.1:81\npassword hunter2\n", False),
    (b"name n1.example.com\nlisten 10.0.0.1:80\n# password hunter2\n", False),
])  # fmt: skip
def test_only_the_meaning_of_a_file_counts(tmp_path, other, is_same):
    first = held(tmp_path, b"name n1.example.com\nlisten 10.0.0.1:80\npassword hunter2\n")
    assert (held(tmp_path, other).digest == first.digest) is is_same


def test_the_server_id_of_mariadb_may_differ(tmp_path):
    first, second, without = (held(tmp_path, b"log_bin\n" + each) for each in (b"server_id = 1", b"server-id=2", b""))
    assert first.digest == second.digest != without.digest


@pytest.mark.parametrize(("other", "is_same"), [
    (b"#!/usr/bin/python3\nif a:\n    b  = 1\n\n/* a\n comment */\n", True),
    (b"#!/usr/bin/python2\nif a:\n    b = 1\n", False), (b"#!/usr/bin/python3\r\nif a:\r\n    b = 1\r\n", False),
    (b"#!/usr/bin/python3\nif a:\nb = 1\n", False),
])  # fmt: skip
def test_in_a_script_the_first_line_and_the_indentation_count(tmp_path, other, is_same):
    first = held(tmp_path, b"#!/usr/bin/python3\nif a:\n    b = 1\n")
    assert (held(tmp_path, other).digest == first.digest) is is_same


def test_a_bind_mount_of_a_unit_hides_only_its_own_target():
    lines = [
        f"ExecStart={{ path={path} ; argv[]=a ; ignore_errors=no ; pid=0 }}" for path in ("/usr/a", "/app/a", "/b/a")
    ]
    unit = unit_from("\n".join([*lines, "BindReadOnlyPaths=/opt/app:/app:rbind -/b:/b:rbind"]))
    assert list(unit.needs.values()) == ["/usr/a", "/b/a"]


def test_the_conditions_of_a_unit():
    text = (
        "ConditionPathExists=/o\nAssertPathExists = /etc/b \r\nConditionPathExists=\nConditionPathExists=/etc/a\n"
        "ConditionPathExists=!/c\nConditionPathExists=|/d\nConditionPathExists=/%i\n#AssertPathExists=/e\n"
    )
    assert condition_paths(text) == ("/etc/a", "/etc/b")


def test_the_end_of_a_certificate_is_read_also_behind_its_key(tmp_path):
    certificate, key = certificate_and_key(-1)
    assert 0 < time.time() - 86_400 - held(tmp_path, (key + certificate).encode()).expires_at_s + 1 < 600
    assert held(tmp_path, certificate.encode() * 6).expires_at_s == 0
    assert held(tmp_path, b"-----BEGIN CERTIFICATE-----\ndamaged\n").expires_at_s == 0


@pytest.mark.parametrize(("name", "counts"), [
    *((name, True) for name in ("shop.conf", "main.cf", "default", "10-newsletter.conf", "db.example.com", "db.127")),
    *((name, False) for name in ("a.conf~", ".a.swp", "a.conf.bak", "a.conf.dpkg-old", "a.conf-20260101", "a.conf.1")),
    *((name, False) for name in ("ssh_host_rsa_key", "rndc.key", "a.db", "a.jnl", "a.bak2", "sites-available/shop")),
    ("conf.d/zz-heartbeat-role.conf", False), ("conf.d/00-heartbeat.conf", True),
])  # fmt: skip
def test_which_files_count(name, counts):
    path = f"/etc/app/{name}"
    assert (not settings.is_unused(path) and not settings.is_of_one_node(path)) is counts


def test_where_the_configuration_is_sought():
    places = settings.usual_places(["bind9", "python3.11", "systemd", "ssl"])
    assert {"/etc/bind", "/etc/bind9.conf", "/etc/default/bind9"} <= set(places)
    assert not [each for each in places if "python" in each or each in ("/etc/systemd", "/etc/ssl")]
    text = b'root /var/www/shop;\n# cert /etc/old.pem\ncert "/etc/ssl/a.pem";\nlog /var/log/a;\nmodule /usr/lib/a.so\n'
    assert settings.paths_in(text) == ["/var/www/shop", "/etc/ssl/a.pem"]


def test_a_start_that_the_cluster_has_not_seen_is_estimated_from_the_process():
    starts = starts_of(["app", "prepare"], {"app": 500_000}, {"app": (500_000, 501_000)})
    assert [starts.covers(each) for each in (499_999, 500_000, 502_000, 502_001)] == [False, True, True, False]
    assert starts.with_process(500_100).covers(496_000) and not starts.with_process(500_100).covers(490_000)


def test_the_files_and_requirements_of_a_unit():
    unit = unit_from(
        'Id=a.service\nFragmentPath=/etc/systemd/system/a.service\nRequires=b.service "srv-a\\\\x2db.mount"\n'
        "DropInPaths=/run/systemd/system/a.service.d/50.conf /usr/lib/systemd/system/service.d/all.conf\n"
        "ExecStart={ path=/usr/bin/java ; argv[]=java -jar /opt/a.jar ; ignore_errors=no ; pid=0 }"
    )
    assert (unit.files, unit.mount_units) == (("/etc/systemd/system/a.service",), ("srv-a\\x2db.mount",))
    assert unit.commands == (("/usr/bin/java", "-jar", "/opt/a.jar"),)


def test_which_lines_of_fstab_mount_by_themselves():
    fstab = (
        b"# /dev/sda /a ext4 defaults\n\n/dev/sdb /b ext4 noauto,nofail 0 0\r\nUUID=1 /c/ ext4 nofail\n"
        b"\t/dev/sdd /d\\040e xfs noauto,x-systemd.automount\n/dev/sde none swap sw\n/dev/sdf /caf\xe9 ext4"
    )
    assert list(node.automatic_mounts(fstab)) == [
        (4, "UUID=1", "/c"),
        (5, "/dev/sdd", "/d e"),
        (7, "/dev/sdf", "/caf\udce9"),
    ]


@pytest.mark.skipif(sys.byteorder != "little", reason="the sample is from a little-endian machine")
def test_the_table_of_sockets():
    rest = b" 00000000:0000 %s 00000000:00000000 00:00000000 00000000 0 0 %d 1\n"
    table = b"heading\n0: 0100007F:0050" + rest % (b"0A", 7) + b"1: 0100007F:0051" + rest % (b"01", 8)
    table += b"2: 0000000000000000FFFF00000200000A:01BB" + rest % (b"0A", 9)
    found = dict(ports.parse_table("tcp", table))
    assert found == {7: Listener("tcp", "127.0.0.1", 80), 9: Listener("tcp", "10.0.0.2", 443)}


def test_a_knock_is_answered_by_an_open_and_by_a_closed_port_and_gives_the_server_no_client():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        doors = server.getsockname(), closed.getsockname()
        began = time.monotonic()
        assert sorted(ports.knock(doors)) == sorted(doors)
        is_delayed = time.monotonic() - began > 0.1  # the kernel then completes the handshake by itself
        assert is_delayed or not select.select([server], [], [], 0)[0]


@pytest.mark.skipif(not shutil.which("dpkg-query"), reason="it needs dpkg")
def test_dpkg_knows_a_program_under_both_of_its_paths():
    assert PACKAGES.owners(["/usr/bin/tar", "/bin/tar", "/no/[such]*"]) == {"/usr/bin/tar": "tar", "/bin/tar": "tar"}
    assert PACKAGES.versions(["tar", "no-such-package"]).keys() == {"tar"}
    assert "/etc/dpkg/dpkg.cfg" in PACKAGES.configuration_files(["dpkg"])["dpkg"]


SPEC = """Name: shop
Epoch: 2
Version: 1.0
Release: 3
Summary: shop
License: MIT
BuildArch: noarch
%description
%install
mkdir -p %{buildroot}/opt/shop && touch %{buildroot}/opt/shop/run %{buildroot}/opt/shop/shop.conf
%files
/opt/shop/run
%config(noreplace) /opt/shop/shop.conf
"""


@pytest.mark.skipif(not shutil.which("rpmbuild"), reason="it needs rpmbuild")
def test_rpm_gives_the_same_answers(tmp_path):
    (tmp_path / "shop.spec").write_text(SPEC)
    (rpm := tmp_path / "rpm").write_text(f'#!/bin/sh\nexec {shutil.which("rpm")} --dbpath {tmp_path}/db "$@"\n')
    rpm.chmod(0o755)
    folders = [f"--define=_topdir {tmp_path}", f"--define=_tmppath {tmp_path}", f"--dbpath={tmp_path}/db"]
    subprocess.run(["rpmbuild", "-bb", "--quiet", *folders, tmp_path / "shop.spec"], check=True)
    subprocess.run([rpm, "--install", "--justdb", "--nodeps", *tmp_path.glob("RPMS/*/*.rpm")], check=True)
    packages = Packages({"PATH": str(tmp_path)})
    assert (packages.manager, packages.owners(["/opt/shop/run", "/etc/passwd"])) == ("rpm", {"/opt/shop/run": "shop"})
    assert packages.versions(["shop", "absent"]) == {"shop": "2:1.0-3"}
    assert packages.configuration_files(["shop", "absent"]) == {"shop": ["/opt/shop/shop.conf"]}


@pytest.mark.parametrize(("totem", "file"), [
    ("crypto_hash: sha256", "authkey"), ("crypto_hash: sha256\nkeyfile: {}/other", "other"), ("", None),
])  # fmt: skip
def test_corosyncs_key_is_the_one_that_its_configuration_names(tmp_path, monkeypatch, totem, file):
    monkeypatch.setattr("ha.drill.keys.layer_in_use", lambda _: "corosync")
    root = Root(str(tmp_path))
    (folder := root.corosync_conf.parent).mkdir(parents=True)
    root.corosync_conf.write_text(f"totem {{\nversion: 2\n{totem.format(folder)}\n}}\n")
    changing = []
    for name in ("authkey", "other"):
        before = read_keys(root, "salt").id
        (folder / name).write_text(name * 30)
        changing += [name] if read_keys(root, "salt").id != before else []
    assert changing == ([file] if file else [])
