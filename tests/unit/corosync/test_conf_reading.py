# SPDX-License-Identifier: GPL-2.0-or-later
"""The wording of corosync.conf's mistakes, the differences between corosync's releases, and the names of nodes.

tests/peers/corosync/test_conf_as_corosync.py compares the verdicts with those of the installed corosync.
"""

from ipaddress import ip_address

import pytest

from ha.corosync.io import refusals
from ha.corosync.io.conf import Conf
from ha.corosync.model import links
from ha.corosync.model.keys import is_address
from ha.corosync.model.names import with_names
from ha.corosync.model.settings import Node, Settings
from ha.root import Root

OLD, NEW, FUTURE = (3, 1, 7), (3, 1, 10), (3, 2, 0)
HOSTS = {"private": "192.0.2.1", "alias": "192.0.2.1", "peer": "192.0.2.2"}


class FakeHost:
    def __init__(self, release=OLD):
        self._release = release

    def release(self):
        return self._release

    def addresses(self):
        return [ip_address("127.0.0.1"), ip_address("192.0.2.1")]

    def resolve(self, word):
        return [ip_address(each) for each in [HOSTS.get(word, word)] if is_address(each)]

    def name_of(self, address):
        return "reverse.example" if str(address) == "192.0.2.1" else ""

    def has_account(self, kind, name):
        return name == "root"

    def is_directory(self, path):
        return path == "/var/log"

    def file_size(self, path):
        return 0


def text_of(totem="", nodes=("name: a\nring0_addr: 192.0.2.1",), more=""):
    entries = "".join(f"node {{\nnodeid: {number}\n{node}\n}}\n" for number, node in enumerate(nodes, start=1))
    return f"totem {{\nversion: 2\n{totem}\n}}\nnodelist {{\n{entries}}}\n{more}"


def mistakes(tmp_path, content, release=OLD):
    conf = Conf(content, "c", FakeHost(release))
    found = [*refusals.in_conf(conf), *refusals.in_uidgid(Root(str(tmp_path)), conf)]
    return found or [f"{conf.place_of(k)}: {t}" for k, t in links.problems(conf.values, "nodelist.node.0.", conf.host)]


@pytest.mark.parametrize(("content", "mistake"), [
    (text_of("token: 500 # x"), "c:3: invalid token '500 # x': expected a number from 0 to 4294967295; a comment"),
    (text_of().replace("totem {", "totem { # x"), "c:1: invalid line 'totem { # x': a { opens a section, and must end"),
    (text_of().replace("}", "} # x", 1), "c:4: invalid line '} # x': a } needs a line of its own; a comment"),
    (text_of("#" * 511), "c:3: the line is longer than 510 bytes"),
    ("\ufeff" + text_of(), "c:1: the file begins with a byte-order mark"),
    (text_of().encode("utf-16"), "c:1: the file is in UTF-16"),
    (text_of().replace("\n", "\r"), "c:1: the lines end with CR alone"),
    ("# All is one comment.\r" + text_of().replace("\n", "\r"), "c:1: the lines end with CR alone"),
    (text_of("token: 100"), "c:3: a token of 100 ms makes token_retransmit 23 ms: expected at least 30 ms"),
    (text_of("join: 900\nconsensus: 800"), "c:4: consensus is 800 ms: expected at least 900 ms, the value of join"),
    (text_of("secauth: on"), "c:2: the key file '/etc/corosync/authkey' is missing"),
    (text_of("transport: udpu\ncrypto_hash: sha1"), "c:3: only transport knet has crypto_cipher"),
    (text_of(more="logging {\nlogfile: /no/x\n}"), "c:13: invalid logfile '/no/x': expected a file in a directory"),
    (text_of(nodes=["ring0_addr: nowhere"]), "c:8: invalid ring0_addr 'nowhere': expected an IPv4 or IPv6 address"),
    (text_of(nodes=["ring0_addr: private\nring1_addr: ::1"]), "c:7: a node without a name: with more than one link"),
], ids=lambda value: value[:30] if value[:2] == "c:" else "")  # fmt: skip
def test_a_mistake_gets_one_message_with_its_line(tmp_path, content, mistake):
    (found,) = mistakes(tmp_path, content)
    assert found.startswith(mistake)


def test_a_mistake_in_uidgid_d_has_its_own_file_and_line(tmp_path):
    folder = tmp_path / "etc/corosync/uidgid.d"
    (folder / "folder").mkdir(parents=True)
    (folder / "good").write_text("uidgid {\nuid: root\ngid: 77\n}\n")
    (folder / "bad").write_text("uidgid {\nuid: gone\n}\n")
    (found,) = mistakes(tmp_path, text_of())
    assert found.startswith(f"{folder}/bad:2: invalid uid 'gone': expected a number, or the name of a user")


@pytest.mark.parametrize(("totem", "refused_by"), [
    (b"ip_dscp: af41\nknet_mtu: 1400\nnext_years_key: x", []),
    (b"ip_dscp: 64", [NEW, FUTURE]),
    (b"rrp_problem_count_threshold: x", [OLD]),
    (b"token:\xa05000", [OLD]),
    (b"crypto_model: next", [OLD, NEW]),
    (b"interface {\nmember {\ninner {\n}\n}\n}", [NEW, FUTURE]),
])  # fmt: skip
def test_the_installed_release_decides_where_releases_differ(tmp_path, totem, refused_by):
    content = text_of("@").encode().replace(b"@", totem)
    assert [release for release in (OLD, NEW, FUTURE) if mistakes(tmp_path, content, release)] == refused_by


@pytest.mark.parametrize(("host", "names", "found"), [
    ("a.example", ("a", "a.example"), "a.example"), ("a.example", ("ab", "a"), "a"),
    ("a.b.c", ("a", "a.b"), "a.b"), ("a", ("ab.example", "A.example"), "a.example"), ("a.one", ("b", "a.two"), "a.two"),
    ("x", ("peer", "reverse"), "reverse"), ("x", ("peer", "alias"), "alias"), ("x", ("alias", "x"), "x"),
    ("x", ("peer", "nowhere"), None),
])  # fmt: skip
def test_a_node_finds_its_entry_by_its_host_name_and_else_by_an_address(host, names, found):
    for key in ("name", "ring0_addr"):
        conf = Conf(text_of(nodes=[f"{key}: {name}" for name in names]), "c", FakeHost())
        assert conf.find_node(host, is_exact=False) == found


def test_an_entry_without_a_name_takes_the_host_name_or_nodeinfo():
    conf = Conf(text_of(nodes=["ring0_addr: 192.0.2.2", "ring0_addr: 192.0.2.1", "ring0_addr: ::3"]), "c", FakeHost())
    assert [node.name for node in conf.settings().nodes] == ["192.0.2.2", "192.0.2.1", "nodeid-3"]
    assert conf.find_node("x", is_exact=False) == conf.find_node("x", is_exact=True) == "x"


def settings_with(*nodes, cluster="web"):
    return Settings(cluster, nodes, 3000, 3600)


LISTED = settings_with(Node("a", 1), *(Node(f"192.0.2.{n}", n, naming="placeholder") for n in (2, 3)))
EARLIER = settings_with(Node("b", 2, naming="learned"), Node("192.0.2.9", 3, naming="placeholder"))


@pytest.mark.parametrize(("announced", "earlier", "names"), [
    ({2: "b", 3: "c", 4: "d", 1: "x"}, None, "a b c"),
    ({}, EARLIER, "a b 192.0.2.3"),
    ({2: "new"}, EARLIER, "a new 192.0.2.3"),
    ({3: "b"}, EARLIER, "a 192.0.2.2 b"),
    ({}, settings_with(Node("b", 2), cluster="other"), "a 192.0.2.2 192.0.2.3"),
    ({3: "twin", 2: "twin"}, None, "a 192.0.2.2 twin"),
    ({2: "a", 3: "not valid"}, None, "a 192.0.2.2 192.0.2.3"),
    ({2: "192.0.2.3"}, None, "a 192.0.2.2 192.0.2.3"),
])  # fmt: skip
def test_an_announced_name_beats_a_remembered_one_and_none_is_given_twice(announced, earlier, names):
    assert " ".join(node.name for node in with_names(LISTED, announced, earlier).nodes) == names
