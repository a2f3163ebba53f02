# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's copy: what it holds, what another node gets of it, and its installation."""

import os
import sys
import tempfile
from functools import partial
from itertools import count
from pathlib import Path

import pytest
from cryptography import x509
from msgspec.structs import replace

from ha.admin import command_names
from ha.admin.kit import systemd
from ha.admin.node_copy import lending
from ha.admin.node_copy.installing import install, obstacles
from ha.admin.node_copy.lending import for_another_node
from ha.admin.node_copy.model import Entry, NodeCopy, PathError, files_in
from ha.admin.node_copy.places import HA_CF, NODEINFO, PLACES
from ha.admin.node_copy.reading import read_copy
from ha.client.errors import ClientError
from ha.client.source.command_names import is_switched
from ha.heartbeat.io import config, cut_keys
from ha.mgmtd.security.certificates import create_certificate, names_in
from ha.mgmtd.settings import Settings
from ha.root import Root
from ha.runner import secrets

KEYS = "auth 1\n1 sha1 first\n"
NODES = "node a b\nbcast eth0\n"
S3 = "tie_breaker s3 https://s3.example.org/bucket/object credentials="


@pytest.fixture
def roots():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # a short path, because it holds unix sockets
        a, b = Root(f"{name}/a"), Root(f"{name}/b")
        put(a, HA_CF, "node a b\n")
        put(a, "/etc/ha.d/authkeys", KEYS, 0o600)
        put(a, NODEINFO, "a\n")
        yield a, b


def put(root, path, text, mode=0o644):
    file = root.path(path)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(text if isinstance(text, bytes) else text.encode())
    file.chmod(mode)
    return file


def lent(root):
    copy = for_another_node(read_copy(root))
    return replace(copy, entries=(*copy.entries, Entry(NODEINFO, b"b\n")))


def tree(root):
    paths = Path(root.prefix).rglob("*")
    return {str(p).removeprefix(root.prefix): (p.is_file() and p.read_bytes(), p.lstat().st_mode) for p in paths}


def test_the_manual_lists_every_place():
    page = (Path(__file__).parents[3] / "docs/reference/files.md").read_text().partition("## What every node needs")[2]
    assert [place.path for place in PLACES if place.path.rpartition("/")[2] not in page] == []


def test_another_node_gets_all_but_the_identity_the_state_and_leftovers(roots):
    a, _ = roots
    shared = [
        "/etc/ha.d/check.d/ready", "/etc/ha.d/mgmtd.enabled", "/etc/default/heartbeat", "/etc/default/sbd",
        "/etc/pacemaker/authkey", "/etc/corosync/authkey", "/etc/corosync/qdevice/net/nssdb/key4.db",
        "/var/lib/heartbeat/lrm/secrets/db.old/password",
    ]  # fmt: skip
    own = [
        "/etc/ha.d/mgmtd/key.pem", "/var/lib/heartbeat/heartbeat/hostcache", "/etc/ha.d/authkeys.old",
        "/etc/ha.d/authkeys.old.2", "/etc/ha.d/authkeys~", "/etc/ha.d/.authkeys.swp", "/etc/ha.d/#authkeys#",
        "/etc/ha.d/authkeys.123.new", "/etc/ha.d/ha.cf.dpkg-old", "/etc/corosync/qdevice/net/nssdb.bak/key4.db",
        "/var/lib/heartbeat/lrm/secrets/db/.password-12",
    ]  # fmt: skip
    for path in (*shared, *own, "/etc/ha.d/shellfuncs"):
        put(a, path, "")
    copy = read_copy(a, "corosync")
    assert set(files_in(copy.entries)) == {HA_CF, "/etc/ha.d/authkeys", NODEINFO, *shared, *own}
    assert set(files_in(for_another_node(copy).entries)) == {HA_CF, "/etc/ha.d/authkeys", *shared}


def test_a_file_that_a_setting_names_is_copied_but_never_replaced(roots):
    a, b = roots
    put(a, HA_CF, f"{NODES}{S3}{put(a, '/etc/s3.old', 'key', 0o600)}\n")
    install(b, lent(a))
    assert tree(b)["/etc/s3.old"] == tree(a)["/etc/s3.old"]
    put(b, "/etc/s3.old", "other")
    assert "stays as it is" in install(b, lent(a))[0] and b.path("/etc/s3.old").read_text() == "other"


@pytest.mark.parametrize(("path", "names", "mentions"), [
    (HA_CF, f"{NODES}{S3}/etc/job\n", f"{NODES}# {S3}/etc/job\n"),
    (HA_CF, f"{NODES}{S3}/etc//job\n", f"{NODES}{S3}/etc/job2\nlogfile /etc/job\n"),
    ("/etc/ha.d/mgmtd.cf", "Key /etc/job\n", "key /etc/key # /etc/job\n"),
    ("/etc/default/pacemaker", "PCMK_authkey_location=/etc/job\n", "OTHER=/etc/job\n"),
    ("/etc/corosync/corosync.conf", "totem {\nkeyfile: /etc/job\n}\n", "logging {\nlogfile: /etc/job\n}\n"),
])  # fmt: skip
def test_a_file_elsewhere_needs_a_setting_that_names_it(path, names, mentions):
    NodeCopy((Entry(path, names.encode()), Entry("/etc/job", b"")))
    with pytest.raises(PathError, match="not a file of the cluster"):
        NodeCopy((Entry(path, mentions.encode()), Entry("/etc/job", b"")))


def test_what_a_machine_lacks_is_named_with_its_remedy(monkeypatch):
    states = {"corosync.service": "enabled", "sbd.service": "masked"}
    monkeypatch.setattr(systemd, "has_units", lambda root: True)
    monkeypatch.setattr(systemd, "show", lambda unit, name: states.get(unit, ""))
    entries = (Entry("/etc/ha.d/mgmtd.cf", b"key /root/etc/job\n", user="no-such-user"), Entry("/etc/job", b""))
    assert obstacles(Root(""), NodeCopy(entries, enabled_units=("sbd", "corosync-qdevice")), "corosync") == [
        "/etc/ha.d/mgmtd.cf belongs to no-such-user:root: create that user and group",
        "the settings name /etc/job only below a root directory: give that directory with --root",
        "corosync-qdevice.service is missing: install the package corosync-qdevice",
        "sbd.service is masked: run `systemctl unmask sbd`",
    ]


def test_large_files_are_refused_before_any_is_read(roots, monkeypatch):
    a, _ = roots
    for number in range(3):
        os.truncate(put(a, f"/etc/ha.d/dumps/{number}", ""), (70 + number) << 20)
    monkeypatch.setattr(Path, "read_bytes", lambda path: pytest.fail(f"{path} was read"))
    with pytest.raises(ClientError, match=r"too large .*/dumps/2"):
        read_copy(a)


def test_a_key_that_is_cut_stays_cut_without_the_record(roots):
    a, b = roots
    for root in roots:
        put(root, "/var/lib/heartbeat/heartbeat/generation", "1")  # release 0.1.0 has run here
    put(a, "/etc/ha.d/authkeys", "auth 1\n1 sha1 Se#cret\n", 0o600)
    cut_keys.record(a, config.read_key_file(a))
    install(b, lent(a))
    assert config.load_authkeys(b) == config.load_authkeys(a) == config.read_key_file(b).keys
    assert (b.state("heartbeat") / cut_keys.RECORD).read_bytes() == b""


@pytest.mark.parametrize("option", ["-n ", "-v -n ", "-n", "-vn ", "-n x -n "])
def test_the_lenders_name_and_address_are_replaced(roots, monkeypatch, option):
    a, b = roots
    monkeypatch.setattr(lending, "is_own_address", lambda address: False)
    monkeypatch.setattr(lending, "address_towards", {"192.0.2.1": "192.0.2.2"}.get)
    put(a, "/etc/default/sbd", f'# SBD_OPTS="-n x"\nSBD_OPTS="{option}a"\n')
    put(a, "/etc/ha.d/mgmtd.cf", "listen 192.0.2.1:5560\n")
    install(b, lent(a))
    assert b.path("/etc/default/sbd").read_text() == f'# SBD_OPTS="-n x"\nSBD_OPTS="{option}b"\n'
    assert b.path("/etc/ha.d/mgmtd.cf").read_text() == "listen 192.0.2.2:5560\n"


def test_a_node_gets_a_web_certificate_of_its_own_once(roots):
    a, b = roots
    create_certificate(a, Settings(), ["cluster.example.org"])
    assert "self-signed" in install(b, lent(a))[0]
    key, certificate = (b.path(f"/etc/ha.d/mgmtd/{name}.pem").read_bytes() for name in ("key", "certificate"))
    names = names_in(x509.load_pem_x509_certificate(certificate))
    assert names[:2] == ["b", "cluster.example.org"] and "a" not in names
    assert key != a.path("/etc/ha.d/mgmtd/key.pem").read_bytes() and install(b, lent(a)) == []


def test_the_command_names_are_switched_as_on_the_original(roots):
    a, b = roots
    install(b, lent(a))
    assert not is_switched(b)
    command_names.switch(command_names.Installation(a, Path(sys.prefix)))
    install(b, lent(a))
    assert b.path("/usr/sbin/crm_mon").is_symlink()


def test_a_refresh_keeps_former_settings_but_no_former_keys(roots):
    a, b = roots
    secrets.write(a, "db", "password", "first")
    install(b, lent(a))
    secrets.write(a, "db", "password", "second")
    put(a, "/etc/ha.d/authkeys", KEYS.replace("first", "second"), 0o600)
    put(a, HA_CF, "node a b c\n")
    install(b, lent(a))
    assert [path for path in tree(b) if ".old" in path] == ["/etc/ha.d/ha.cf.old"]
    assert secrets.all_secrets(b) == [("db", "password", "second")] and "second" in b.authkeys.read_text()


def test_an_installation_can_be_repeated_after_a_power_cut_at_any_point(roots, monkeypatch):
    a, b = roots
    secrets.write(a, "db", "password", "first")
    put(a, "/etc/default/heartbeat", "A=new\n")
    put(b, "/etc/default/heartbeat", "A=own\n")
    copy = lent(a)
    install(b, copy)
    calls = {name: getattr(os, name) for name in ("write", "link", "rename", "replace")}

    def until_power_cut(call, left, *arguments, **options):
        if next(left, None) is None:
            raise SystemExit
        return call(*arguments, **options)

    for at in count():
        root, left = Root(f"{b.prefix}{at}"), iter(range(at))
        own = put(root, "/etc/default/heartbeat", "A=own\n")
        with monkeypatch.context() as patch:
            for name, call in calls.items():
                patch.setattr(os, name, partial(until_power_cut, call, left))
            patch.setattr(os, "fsync", partial(until_power_cut, int, left))
            try:
                install(root, copy)
                break
            except SystemExit:
                assert own.exists() and (not root.ha_cf.exists() or tree(root) == tree(b))
        install(root, copy)
        assert tree(root) == tree(b)
    assert at > 20
