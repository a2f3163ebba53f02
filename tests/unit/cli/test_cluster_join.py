# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha cluster join` brings beside ha.cf and the keys, and what it reports as left out."""

import _hashlib
import base64
import hashlib
import json
import random
import shutil
import sys
import tempfile
import zlib
from pathlib import Path

import pytest
from msgspec.structs import replace

from ha.admin import command_names
from ha.admin.services import Services
from ha.admin.setup.invitation import Extras, invitation_with, invite, read_invitation
from ha.admin.setup.placing import Entry
from ha.client.check.examination import examine
from ha.client.exit_codes import Exit
from ha.client.source.command_names import is_switched
from ha.root import Root
from ha.runner import secrets
from tests.unit.admin.test_node_copy import put, tree
from tests.unit.cli.test_cluster_init import call

CHECK = "/etc/ha.d/check.d/ready"


@pytest.fixture
def roots():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # a short path, because it holds unix sockets
        yield Root(f"{name}/a"), Root(f"{name}/b")


def init(root, layer="heartbeat"):
    """Make the first node, and return the fingerprint that `init` shows."""
    nodes = ["--node", "a=127.0.0.1", "--node", "b=127.0.0.2"]
    done = call("init", "web", "--layer", layer, *nodes, "--self", "a", "--root", root.prefix)
    return done.stdout.split()[-1]


def invitation_of(root):
    asked = call("invite", "--root", root.prefix)
    assert asked.exit_code == 0, asked.output
    return asked.stdout


def join(text, root, *more, fingerprint=None, code=0):
    fingerprint = fingerprint or read_invitation(text).fingerprint
    bind = ["--bind", "127.0.0.2"] if "bindaddr" in read_invitation(text).content.ha_cf else []
    done = call(
        "join", "-", "--fingerprint", fingerprint, "--self", "b", "--root", root.prefix, *bind, *more, stdin=text
    )
    assert done.exit_code == code, done.output
    return done


def as_the_last_release_reads(text):
    """Return the JSON and the fingerprint, within that release's limits."""
    assert len(text) <= 512 * 1024 and text.startswith("ha-cluster-1.")
    data = zlib.decompress(base64.urlsafe_b64decode(text.strip().removeprefix("ha-cluster-1."))[:-8])
    assert len(data) <= 1024 * 1024
    return json.loads(data), hashlib.sha256(b"ha-cluster-fingerprint\0" + data).hexdigest()[:24]


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_node_gets_all_that_it_needs(roots, layer, monkeypatch):
    a, b = roots
    init(a, layer)
    paths = [CHECK, "/etc/default/heartbeat", "/etc/default/sbd", "/etc/pacemaker/authkey"]
    paths += ["/etc/corosync/qdevice/net/nssdb/key4.db"] if layer == "corosync" else []
    for path in paths:
        put(a, path, "A=hidden\n", 0o750)
    secrets.write(a, "db", "password", "hidden")
    command_names.switch(command_names.Installation(a, Path(sys.prefix)))
    monkeypatch.setattr(Services, "enabled_units", lambda self, layer: ("heartbeat", "sbd"))
    text = invitation_of(a)
    shown = join(text, b, "--dry-run")
    assert CHECK in shown.stdout and "hidden" not in shown.output and tree(b) == {}
    done = join(text, b)
    paths += ["/var/lib/heartbeat/lrm/secrets", "/var/lib/heartbeat/lrm/secrets/db/password"]
    assert [tree(b)[path] for path in paths] == [tree(a)[path] for path in paths]
    assert is_switched(b) and b.node_name() == "b"
    assert done.stderr == "" and " sbd && " in done.stdout and f"wrote {b.path(CHECK)}" in done.stdout


def test_a_node_in_fips_mode_is_warned_of_an_unapproved_key_and_its_check_reports_that_once(roots, monkeypatch):
    a, b = roots
    init(a)
    monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: 1)
    assert "`ha keys add --method aes-256-gcm`" in " ".join(join(invitation_of(a), b).stderr.split())
    assert [each.code for each in examine(b) if "FIPS" in each.text] == ["fips"]


def test_a_key_of_corosync_in_another_file_is_brought(roots):
    a, b = roots
    init(a, "corosync")
    conf = a.corosync_conf.read_text().replace("totem {\n", f"totem {{\nkeyfile: {a.path('/etc/key')}\n")
    a.corosync_conf.write_text(conf)
    assert "cannot hold" in call("invite", "--root", a.prefix).stderr
    put(a, "/etc/key", "key", 0o400)
    join(invitation_of(a), b)
    assert tree(b)["/etc/key"] == tree(a)["/etc/key"]


def test_the_operators_own_files_stay_unless_forced(roots):
    a, b = roots
    init(a, "corosync")
    for root, word in ((a, "cluster"), (b, "own")):
        put(root, "/etc/default/heartbeat", f"A={word}\n")
        put(root, CHECK, "the same")
    put(a, "/etc/default/pacemaker", "A=cluster\n")
    put(b, "/etc/default/pacemaker", "# only a comment\n")
    done = join(invitation_of(a), b)
    assert done.stderr == "warning: left out /etc/default/heartbeat: this machine has a different one, which stays\n"
    assert b.path("/etc/default/heartbeat").read_text() == "A=own\n"
    assert b.path("/etc/default/pacemaker").read_text() == "A=cluster\n"
    assert join(invitation_of(a), b, "--force").stderr == ""
    assert b.path("/etc/default/heartbeat.old").read_text() == "A=own\n"


@pytest.mark.skipif(not shutil.which("dpkg-query"), reason="needs dpkg")
def test_a_file_as_its_package_installed_it_gives_way(roots):
    a, b = roots
    init(a)
    put(a, "/etc/default/sbd", "SBD_DEVICE=/dev/sdb\n")
    digest = hashlib.md5(put(b, "/etc/default/sbd", "SBD_PACEMAKER=yes\n").read_bytes()).hexdigest()
    package = "Package: sbd\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nConffiles:\n"
    put(b, "/var/lib/dpkg/status", f"{package} /etc/default/sbd {digest}\n")
    assert join(invitation_of(a), b).stderr == "" and "sdb" in b.path("/etc/default/sbd").read_text()


@pytest.mark.parametrize(("own", "gives_way"), [("# moved\nSBD_PACEMAKER=yes\n", True), ("SBD_PACEMAKER=no\n", False)])
def test_a_file_as_suses_template_has_it_gives_way(roots, own, gives_way):
    a, b = roots
    init(a)
    put(a, "/etc/sysconfig/sbd", "SBD_DEVICE=/dev/sdb\n")
    put(b, "/usr/share/fillup-templates/sysconfig.sbd", "SBD_PACEMAKER=yes\n")
    file = put(b, "/etc/sysconfig/sbd", own)
    join(invitation_of(a), b)
    assert ("sdb" in file.read_text()) == gives_way


def test_a_refused_node_gets_no_file(roots):
    a, b = roots
    init(a)
    put(a, CHECK, "program")
    put(b, "/etc/ha.d/ha.cf", "node other\n")
    before = tree(b)
    join(invitation_of(a), b, code=Exit.EXISTS)
    assert tree(b) == before


def test_files_that_do_not_fit_are_named_and_the_last_release_reads_the_rest(roots):
    a, b = roots
    init(a)
    for name, size in (("huge", 2_000_000), ("large", 250_000), ("medium", 200_000), ("huge.old", 2_000_000)):
        put(a, f"/etc/ha.d/check.d/{name}", random.Random(size).randbytes(size))
    put(a, "/etc/ha.d/line\nbreak", "")
    text = invitation_of(a)
    assert join(text, b).stderr.splitlines() == [
        "warning: left out '/etc/ha.d/line\\nbreak': its name has control characters or is not UTF-8",
        "warning: left out /etc/ha.d/check.d/huge: it does not fit into an invitation",
        "warning: left out /etc/ha.d/check.d/large: it does not fit into an invitation",
    ]
    assert [path.name for path in b.path("/etc/ha.d/check.d").iterdir()] == ["medium"]
    content, fingerprint = as_the_last_release_reads(text)
    assert content["ha_cf"] == a.ha_cf.read_text() and fingerprint == read_invitation(text).fingerprint.replace("-", "")


def test_a_cluster_without_further_files_keeps_its_fingerprint(roots):
    a, _ = roots
    fingerprint = init(a)
    put(a, "/etc/default/pacemaker", "# only a comment\n")
    put(a, "/etc/ha.d/ha.cf~", "")
    earlier = invite("web", a.ha_cf.read_text(), a.authkeys.read_text())
    assert read_invitation(invitation_of(a)).fingerprint == fingerprint == earlier.fingerprint


def test_the_fingerprint_of_init_verifies_no_later_file(roots):
    a, b = roots
    command_names.switch(command_names.Installation(a, Path(sys.prefix)))
    fingerprint = init(a)
    put(a, CHECK, "program")
    done = join(invitation_of(a), b, fingerprint=fingerprint)
    assert f"left out {CHECK}: the given fingerprint" in done.stderr
    assert b.ha_cf.exists() and is_switched(b) and not b.path(CHECK).exists()


@pytest.mark.parametrize("path", ["/etc/motd", "/etc/ha.d/../motd", "/etc/ha.d/nodeinfo", "/etc/ha.d/ha.cf/below"])
def test_a_file_that_is_not_the_clusters_is_refused(roots, path):
    a, b = roots
    init(a)
    content = replace(read_invitation(invitation_of(a)).content, extras=Extras((Entry(path, b""),)))
    assert "invalid invitation" in join(invitation_with(content).to_text(), b, code=Exit.DATA_ERROR).stderr
    assert tree(b) == {}


@pytest.mark.parametrize("status", [0, 255])
def test_the_invitation_comes_by_the_chosen_shell_between_a_login_scripts_lines(roots, monkeypatch, status):
    a, b = roots
    init(a, "corosync")
    text = invitation_of(a).strip()
    script = f'#!/bin/sh\n[ "$*" = "a ha cluster invite" ] || exit\nprintf "Hello\\n> {text}\\nBye\\n"\nexit {status}\n'
    monkeypatch.setenv("HA_SSH", str(put(a, "/shell", script, 0o755)))
    done = call("join", "--from", "a", "--self", "b", "--root", b.prefix)
    assert (done.exit_code, b.ha_cf.exists()) == ((Exit.UNAVAILABLE, False) if status else (0, True))
    assert text[20:] not in done.output
