# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init`, `invite` and `join`: the files written, the input refused, and the secrets never printed."""

from __future__ import annotations

import random
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from ha.admin.setup import own, plan
from ha.admin.setup.invitation import InvitationError, invite, read_invitation, same_fingerprint
from ha.admin.setup.placing import NewFile, PlacingError, place
from ha.admin.setup.plan import Address, PlanError
from ha.cib.io.files import CibFiles
from ha.cli.ha.cluster import cluster
from ha.client.exit_codes import Exit
from ha.client.secrets.stored import stored_value
from ha.heartbeat.io.config import load_as_member, load_authkeys
from ha.heartbeat.model.ha_cf_parser import parse
from ha.pe.view import view_of
from ha.root import Root

NODES = ["--node", "a=127.0.0.1:7001", "--node", "b=127.0.0.1:7002"]
AUTHKEYS = "auth 1\n1 chacha20-poly1305 " + "ab" * 32 + "\n"
HA_CF = "cluster c\nucast eth0 192.0.2.1\nucast eth0 192.0.2.2\nnode a b\n"


@pytest.fixture
def folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # a short path, because it holds unix sockets
        yield Path(name)


def call(*arguments: object, stdin: str = "") -> Result:
    return CliRunner().invoke(cluster, [str(argument) for argument in arguments], input=stdin)


def init(folder: Path, *more: object) -> Result:
    return call("init", "trial", *NODES, "--self", "a", "--root", folder / "a", *more)


def test_init_and_join_write_complete_matching_configurations(folder: Path) -> None:
    assert init(folder).exit_code == 0
    asked = call("invite", "--root", folder / "a")
    fingerprint = asked.stderr.removeprefix("fingerprint: ").strip()
    joined = call("join", "-", "--fingerprint", fingerprint, "--bind", "127.0.0.1:7002", "--self", "B", "--root",
                  folder / "b", stdin=asked.stdout)  # fmt: skip
    assert joined.exit_code == 0, joined.output
    first, second = Root.choose(folder / "a"), Root.choose(folder / "b")
    assert load_as_member(first).cluster == load_as_member(second).cluster == "trial"
    assert load_authkeys(first) == load_authkeys(second) and load_authkeys(first).signing_key().encrypts
    assert (first.node_name(), second.node_name()) == ("a", "b")
    xml, records, notes = CibFiles(first.cib_dir).load()
    assert b'value="trial"' in xml and b'epoch="1"' in xml and records == () and notes == ()
    assert not (second.cib_dir / "cib.xml").exists(), "a joining node gets the CIB from the cluster"
    modes = [oct(path.stat().st_mode & 0o777) for path in (first.authkeys, first.ha_cf, first.cib_dir / "cib.xml")]
    assert modes == ["0o600", "0o644", "0o600"]


@pytest.mark.parametrize(
    ("nodes", "host_name", "expected"),
    [
        (["a", "b"], "A.example.org", "a"),
        (["a", "a.example.org"], "a.example.org", "a.example.org"),
        (["b"], "a.example.org", "a.example.org"),
        (["a.example.org"], "a", "a"),
    ],
)
def test_a_host_name_loses_its_domain_if_only_the_short_name_is_a_node(nodes, host_name, expected):
    assert plan.name_among(nodes, host_name) == expected


def test_secrets_are_printed_only_in_the_invitation(folder: Path) -> None:
    shown = init(folder, "--dry-run")
    assert shown.exit_code == 0 and "ucast lo 127.0.0.1:7002" in shown.stdout and "(keys, not shown)" in shown.stdout
    assert not (folder / "a").exists(), "a dry run writes nothing"
    said = init(folder).output
    secret = load_authkeys(Root.choose(folder / "a")).signing_key().secret.hex()
    assert secret not in said and secret not in shown.output
    assert call("invite", "--root", folder / "a", "--output", folder / "inv").exit_code == 0
    assert (folder / "inv").stat().st_mode & 0o777 == 0o600
    assert call("invite", "--root", folder / "a", "--output", folder / "inv").exit_code == Exit.CANNOT_CREATE


def test_nothing_is_overwritten(folder: Path) -> None:
    assert init(folder).exit_code == 0
    before = {path: path.read_bytes() for path in (folder / "a").rglob("*") if path.is_file()}
    again = init(folder)
    assert again.exit_code == Exit.EXISTS and "nothing was written" in again.stderr
    assert {path: path.read_bytes() for path in (folder / "a").rglob("*") if path.is_file()} == before


def test_joining_with_an_old_cib_is_reported(folder: Path) -> None:
    """The old CIB could have a higher version, and would then replace the cluster's."""
    root = Root.choose(folder / "b")
    root.cib_dir.mkdir(parents=True)
    (root.cib_dir / "cib.xml").write_text("<cib/>")
    made = invite("c", "bindaddr 127.0.0.1:7002\nucast lo 127.0.0.1:7002\nnode b\n", AUTHKEYS)
    done = call("join", "-", "--fingerprint", made.fingerprint, "--bind", "127.0.0.1:7002", "--self", "b", "--root",
                root.prefix, stdin=made.to_text())  # fmt: skip
    assert done.exit_code == Exit.EXISTS and "cib.xml" in done.stderr
    assert not root.ha_cf.exists()


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        (("join", "-", "--self", "b"), Exit.USAGE, "--fingerprint"),
        (("join", "-", "--self", "b", "--fingerprint", "0000-1111"), Exit.DIGEST, "changed in transit"),
        (("join", "--self", "b"), Exit.USAGE, "--from HOST"),
        (("join", "/nowhere", "--self", "b"), Exit.NO_INPUT, "/nowhere"),
        (("join", "--from", "-oProxyCommand=x", "--self", "b"), Exit.USAGE, "invalid host name"),
    ],
)
def test_an_unverified_invitation_is_refused(arguments: tuple[str, ...], code: int, words: str, folder: Path) -> None:
    made = invite("c", HA_CF, AUTHKEYS)
    done = call(*arguments, "--root", folder / "b", stdin=made.to_text())
    assert done.exit_code == code and words in done.stderr
    assert not (folder / "b").exists()


def test_a_machine_without_an_address_of_the_cluster_does_not_join(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(own, "is_own_address", lambda address: False)
    made = invite("c", HA_CF, AUTHKEYS)
    done = call("join", "-", "--fingerprint", made.fingerprint, "--self", "b", "--root", folder / "b",
                stdin=made.to_text())  # fmt: skip
    assert done.exit_code == Exit.USAGE and "none of the cluster's addresses (192.0.2.1, 192.0.2.2)" in done.stderr


def test_an_invitation_is_read_whole_or_not_at_all() -> None:
    made = invite("c", HA_CF, AUTHKEYS)
    text = made.to_text()
    assert read_invitation(text) == made
    assert read_invitation("\n".join([text[:40], text[40:], ""])) == made, "mail programs may wrap lines"
    chance = random.Random(7)
    for _ in range(300):
        at = chance.randrange(len(text))
        broken = chance.choice([text[:at], text[:at] + chance.choice("Aa0-_=?ß\0") + text[at + 1 :], text + text[at:]])
        if broken != text:
            with pytest.raises(InvitationError) as caught:
                read_invitation(broken)
            assert "ab" * 8 not in str(caught.value), "an error must not quote a secret"
    for garbage in ("", "x", "ha-cluster-1.", "ha-cluster-1." + "A" * 600_000, "ha-cluster-2." + text[13:]):
        with pytest.raises(InvitationError):
            read_invitation(garbage)


def test_an_invitation_with_invalid_files_is_refused() -> None:
    with pytest.raises(InvitationError, match=r"ha\.cf"):
        read_invitation(invite("c", "nonsense\n", AUTHKEYS).to_text())
    with pytest.raises(InvitationError, match="authkeys"):
        read_invitation(invite("c", HA_CF, "auth 2\n").to_text())


def test_the_fingerprint_covers_the_whole_invitation() -> None:
    known = invite("c", HA_CF, AUTHKEYS).fingerprint
    assert same_fingerprint(known.upper().replace("-", " "), known) and not same_fingerprint(known[:-1], known)
    others = [invite("d", HA_CF, AUTHKEYS), invite("c", HA_CF + "#\n", AUTHKEYS), invite("c", HA_CF, AUTHKEYS + "\n")]
    assert known not in [other.fingerprint for other in others]


@pytest.mark.parametrize(
    ("nodes", "words"),
    [
        (["a"], "NAME=ADDRESS"),
        (["a=1.2.3"], "invalid IP address"),
        (["a=10.0.0.1:99999"], "invalid port"),
        (["a b=10.0.0.1"], "invalid node name"),
        (["a=10.0.0.1", "a=10.0.0.2"], "node a is given twice"),
        (["a=10.0.0.1", "b=10.0.0.1"], "address 10.0.0.1 is given twice"),
        (["a=10.0.0.1,10.1.0.1", "b=10.0.0.2"], "one address on each of the same networks"),
        (["a=10.0.0.1", "b=fe80::1"], "not both"),
        ([f"n{i}=10.0.{i}.1" for i in range(129)], "1 to 128"),
    ],
)
def test_an_invalid_cluster_definition_is_refused(nodes: list[str], words: str) -> None:
    with pytest.raises(PlanError, match=words):
        plan.check_nodes([plan.read_node(text) for text in nodes])


def test_two_networks_and_ipv6_are_written_as_media() -> None:
    nodes = [plan.read_node(f"{name}=10.0.0.{i},fe80::{i}") for i, name in enumerate("abc", 1)]
    text = plan.render_ha_cf(nodes, nodes[1], lambda address: "eth6" if address.is_ipv6 else "eth4", "c", "fast",
                             ["deadtime 2", "bcast eth9"])  # fmt: skip
    media = [(medium.kind, medium.interface, medium.address) for medium in parse(text, "ha.cf").media]
    assert media == [("bcast", "eth9", ""), *(("ucast", "eth4", f"10.0.0.{i}") for i in (1, 2, 3)),
                     *(("ucast6", "eth6", f"fe80::{i}") for i in (1, 2, 3))]  # fmt: skip
    assert "bindaddr" not in text
    with pytest.raises(PlanError, match="frobnicate"):
        plan.render_ha_cf(nodes, nodes[0], lambda _: "eth0", "c", "default", ["frobnicate 3"])


def test_join_writes_the_local_interface_into_ha_cf(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(own, "is_own_address", lambda address: address == "192.0.2.2")
    monkeypatch.setattr(own, "interface_of", lambda address: "bond0")
    assert own.adapt(HA_CF, parse(HA_CF, "ha.cf"), None) == HA_CF.replace("eth0", "bond0")
    bound = "bindaddr 10.0.0.1\nucast eth0 10.0.0.1\nucast eth0 10.0.0.2\nnode a b\n"
    with pytest.raises(PlanError, match="--bind"):
        own.adapt(bound, parse(bound, "ha.cf"), None)
    with pytest.raises(PlanError, match=r"no line .* 10\.0\.0\.3"):
        own.adapt(bound, parse(bound, "ha.cf"), Address("10.0.0.3"))
    assert own.adapt(bound, parse(bound, "ha.cf"), Address("10.0.0.2")).startswith("bindaddr 10.0.0.2\n")


def test_one_more_node_gets_the_same_file_and_waits_to_be_added(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    made = invite("c", HA_CF.replace("eth0", "lo").replace("192.0.2", "127.0.0"), AUTHKEYS)
    say = ("join", "-", "--fingerprint", made.fingerprint, "--self", "x", "--root", folder / "x")
    refused = call(*say, stdin=made.to_text())
    assert refused.exit_code == Exit.USAGE and "--new" in refused.stderr, "a wrong name must not become a node"
    monkeypatch.setattr(own, "interface_of", lambda address: "bond0")
    done = call(*say, "--new", stdin=made.to_text())
    assert done.exit_code == 0 and "ha node add x" in done.stdout
    written = load_as_member(Root.choose(folder / "x"))
    assert (written.nodes, written.autojoin) == (("a", "b"), "any")
    assert {medium.interface for medium in written.media} == {"bond0"}
    known = call("join", "-", "--fingerprint", made.fingerprint, "--self", "a", "--new", "--root", folder / "a",
                 stdin=made.to_text())  # fmt: skip
    assert known.exit_code == Exit.USAGE


def test_an_invalid_first_cib_is_refused(folder: Path) -> None:
    bad = folder / "bad.xml"
    bad.write_text("<configuration><resources><primitive/></resources></configuration>")
    done = init(folder, "--cib", bad)
    assert done.exit_code == Exit.USAGE and "the first CIB is refused" in done.stderr
    assert not (folder / "a").exists()


def test_a_cib_from_another_cluster_loses_its_status_and_foreign_nodes(folder: Path) -> None:
    """Foreign nodes would be fenced, and the resources that they once ran would not start until then."""
    copy = folder / "saved.xml"
    copy.write_text(
        '<cib><configuration><nodes><node id="a" uname="a"/><node id="old" uname="old"/></nodes></configuration>'
        '<status><node_state id="old" uname="old" in_ccm="true" crmd="online"/></status></cib>'
    )
    assert init(folder, "--cib", copy).exit_code == 0
    xml = CibFiles(Root.choose(folder / "a").cib_dir).load()[0]
    assert b'uname="a"' in xml and b"old" not in xml and b"node_state" not in xml


def test_no_fencing_hint_if_the_cib_has_a_fence_device(folder: Path) -> None:
    assert "configure fencing" in init(folder).stdout
    good = folder / "good.xml"
    device = '<primitive id="power" class="stonith" type="external/ssh"/>'
    good.write_text(f"<configuration><resources>{device}</resources></configuration>")
    done = init(folder, "--cib", good, "--root", folder / "b")
    assert "Next:" in done.stdout and "configure fencing" not in done.stdout


def test_files_are_all_written_or_none(tmp_path: Path) -> None:
    (tmp_path / "taken").write_text("mine")
    with pytest.raises(PlacingError, match="nothing was written"):
        place([NewFile(tmp_path / "new", b"1", 0o600), NewFile(tmp_path / "taken", b"2", 0o600)])
    assert sorted(path.name for path in tmp_path.iterdir()) == ["taken"]
    assert (tmp_path / "taken").read_text() == "mine"


def test_the_first_configuration_may_be_yaml(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = folder / "cluster.yaml"
    text = (
        "options: {resource-drill-interval: 0}\ndefaults: {resource: {resource-stickiness: 100}}\n"
        "resources:\n  r: {agent: Address, params: {ip: {env: WORD}}}\n"
        "constraints:\n  - location: {resource: r, node: NODE, score: 1}\n"
    )
    path.write_text(text.replace("NODE", "c"))
    assert "cluster.yaml:6" in init(folder, "--cib", path).stderr
    path.write_text(text.replace("NODE", "b"))
    assert "WORD" in init(folder, "--cib", path).stderr
    assert not (folder / "a").exists()
    monkeypatch.setenv("WORD", "192.0.2.7")
    done = init(folder, "--cib", path)
    assert done.exit_code == 0, done.output
    root = Root.choose(folder / "a")
    data = (root.cib_dir / "cib.xml").read_bytes()
    first = view_of(data, 0)
    assert (first.options.cluster_name, first.resources[0].stickiness) == ("trial", 100)
    assert data.count(b'name="resource-stickiness"') == 1 and b"192.0.2.7" not in data
    assert stored_value(root, "r", "ip") == "192.0.2.7"
    assert (first.options.resource_drill_interval_ms, data.count(b'name="resource-drill-interval"')) == (0, 1)


def test_a_new_cluster_drills_every_hour(folder: Path) -> None:
    assert init(folder).exit_code == 0
    first = view_of((Root.choose(folder / "a").cib_dir / "cib.xml").read_bytes(), 0)
    assert first.options.resource_drill_interval_ms == 3_600_000


def test_all_on_a_node_of_a_cluster_advises_to_destroy_that(folder: Path) -> None:
    assert init(folder).exit_code == 0
    again = init(folder, "--all")
    assert again.exit_code == Exit.EXISTS
    assert again.stderr.endswith("To replace it, run on each node: ha cluster destroy\n")


def test_a_mistyped_own_address_has_a_remedy(folder: Path) -> None:
    result = call("init", "trial", "--node", "a=203.0.113.99", "--self", "a", "--root", folder)
    assert result.exit_code == Exit.USAGE and "is not this machine's: correct it in --node" in result.stderr
