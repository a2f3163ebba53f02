# SPDX-License-Identifier: GPL-2.0-or-later
"""The warning about libvirt-guests.service, which stops virtual machines before the cluster can move them."""

import subprocess

import pytest

from ha.client.check import libvirt_guests
from ha.client.check.shared_result import takeover_threats
from tests.unit.cli.test_node_checks import bans, view
from tests.unit.fake_node import named_root

SCRIPT = "/usr/lib/libvirt/libvirt-guests.sh"
DEBIAN = 'ON_SHUTDOWN="shutdown"\n. "$sysconfdir"/default/libvirt-guests\n'
RHEL = 'ON_SHUTDOWN="suspend"\n. "$sysconfdir"/sysconfig/libvirt-guests\n'
INSTALLED = {
    "ActiveState": "active",
    "UnitFileState": "enabled",
    "ExecStop": f"{{ path={SCRIPT} ; argv[]={SCRIPT} stop ; ignore_errors=no }}",
    "Before": "multi-user.target shutdown.target",
    "DropInPaths": "",
}
BACKED = '<instance_attributes id="p"><nvpair id="b" name="backingfile" value="/base.img"/></instance_attributes>'


def guest(parameters="", **parts):
    agent = 'class="ocf" provider="heartbeat" type="VirtualDomain"'
    return view(f'<primitive id="a" {agent}>{parameters}</primitive>', **parts)


@pytest.fixture
def shared(short_path, monkeypatch):
    """Provide a function that returns the findings in the record of n1."""
    root = named_root(short_path)

    def findings(cluster=None, script=DEBIAN, settings="", **properties):
        for path, text in ((SCRIPT, script), *((each, settings) for each in libvirt_guests.SETTINGS_FILES)):
            root.path(path).parent.mkdir(parents=True, exist_ok=True)
            root.path(path).write_text(text)
        monkeypatch.setattr(libvirt_guests, "ask_systemd", lambda _root: INSTALLED | properties)
        cluster = cluster or guest()
        return list(takeover_threats("n1", cluster, libvirt_guests.libvirt_guests_findings(root, cluster)))

    return findings


@pytest.mark.parametrize(
    ("given", "is_named"),
    [
        ({}, True),
        ({"UnitFileState": "disabled"}, True),
        ({"ActiveState": "inactive"}, True),
        ({"ActiveState": "inactive", "UnitFileState": "disabled"}, False),
        ({"UnitFileState": "masked", "ExecStop": ""}, False),
        ({"DropInPaths": "/etc/a.conf"}, True),
        ({"DropInPaths": "/etc/a.conf", "ExecStop": "{ path=/bin/true ; }"}, False),
        ({"Before": "heartbeat.service shutdown.target"}, False),
        ({"settings": "#URIS=default\nURIS=\n"}, False),
        ({"settings": "ON_SHUTDOWN=suspend\n"}, False),
        ({"script": RHEL}, False),
    ],
)
def test_the_unit_is_named_unless_it_leaves_the_guests_alone(shared, given, is_named):
    assert [each.id for each in shared(**given)] == ["guests-stopped-early:n1"] * is_named


def test_the_remedy_names_the_file_that_the_script_reads(shared):
    assert shared()[0].remedy.endswith("echo URIS= >>/etc/default/libvirt-guests")
    assert shared(guest(BACKED), script=RHEL)[0].remedy.endswith("echo URIS= >>/etc/sysconfig/libvirt-guests")


def test_only_a_guest_that_can_leave_this_node_counts(shared):
    assert not shared(view())
    assert not shared(guest(constraints=bans("n1")))
    assert not shared(guest(constraints=bans("n2", "n3")))


def test_no_answer_of_systemd_is_reported(short_path, monkeypatch):
    def hang(_root):
        raise subprocess.TimeoutExpired("systemctl", 10)

    monkeypatch.setattr(libvirt_guests, "ask_systemd", hang)
    (found,) = libvirt_guests.libvirt_guests_findings(named_root(short_path), guest())
    assert found.id == "guests-unchecked:n1"
