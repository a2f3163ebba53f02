# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha report`: the files that it includes, and the secrets that it masks."""

from __future__ import annotations

import hashlib
import io
import json
import os
import tarfile
import time
from pathlib import Path

import pytest
from click.testing import CliRunner

from ha.cib.language.digests import operation_digest
from ha.cli.compat.crm_report import main as crm_report
from ha.cli.ha.report import report
from ha.cli.report import evidence
from ha.cli.report.cibs import Cibs, parsed
from ha.cli.report.evidence import collect, mask_other_releases
from ha.cli.report.settings_files import masked_ha_cf, masked_keys
from ha.client.plan.prediction import predict
from ha.client.source.report_archive import ArchiveError, Evidence, read_archive, write_archive
from ha.lib.masking import MASK, mask
from ha.pe.io.saved_inputs import folder_of
from ha.remote.io.key import key_path
from ha.root import Root
from ha.runner import secrets

KEY = "5e" * 32
CIB = b"""<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config/><nodes/><resources><primitive id="f" class="stonith" type="fence_ipmilan">
<instance_attributes id="f-a"><nvpair id="1" name="passwd" value="hunter2&amp;co"/><nvpair id="2" name="ip" value="h"/>
<nvpair id="3" name="snmp_auth" value="declared-private"/><nvpair id="4" name="pin" value="no"/>
</instance_attributes></primitive></resources><constraints/>
<alerts><alert id="a" path="/a"><recipient id="r" value="https://ha:h00k@chat.example/"/></alert></alerts>
</configuration>
<status><node_state id="n1"><lrm id="n1"><lrm_resources><lrm_resource id="f">
<lrm_rsc_op id="f_last" operation="start" op-secure-params=" snmp_auth passwd "
 exit-reason="cannot log in with hunter2&amp;co"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"""
SECRETS = (b"hunter2", b"declared-private", KEY.encode(), b"outlet-word", b"kept-aside", b"T0ken", b"signed",
           b"h00k", b"of a stanza")  # fmt: skip


def mask_cib(cib):
    return Cibs(set()).masked(parsed(cib))


def secrets_of(cib):
    cibs = Cibs(set())
    cibs.learn(parsed(cib))
    return cibs.secrets


@pytest.fixture
def root(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> Root:
    monkeypatch.delenv("CIB_file", raising=False)
    made = Root.choose(short_path / "n")
    for folder in (made.config_dir, made.cib_dir, made.log_dir, folder_of(made)):
        folder.mkdir(parents=True)
    (made.config_dir / "nodeinfo").write_text("n1\n")
    made.ha_cf.write_text(
        "ucast lo 127.0.0.1\nnode n1\nstonith_host n1 apcmaster 192.0.2.9 apc outlet-word\n"
        "tie_breaker http https://ha:T0ken@store.example/lease?sig=signed\n"
    )
    made.supervisor_dir.mkdir()
    (made.supervisor_dir / "app.conf").write_text('[program:app]\nenvironment=DB_PASSWORD="of a stanza"\n')
    secrets.write(made, "f2", "passwd", "kept-aside")
    made.authkeys.touch(mode=0o600)
    made.authkeys.write_text(f"auth 1\n1 chacha20-poly1305 {KEY}\n")
    (made.cib_dir / "cib.xml").write_bytes(CIB)
    (folder_of(made) / "pe-input-3.xml").write_bytes(CIB)
    (made.log_dir / "ha-log").write_text(
        f"agent said: hunter2&co, {KEY}, kept-aside, outlet-word and declared-private; no more\n"
    )
    return made


def test_no_secret_is_in_a_report(root: Root, short_path: Path) -> None:
    target = short_path / "r.tar.gz"
    done = CliRunner().invoke(report, [str(target), "--root", root.prefix])
    assert done.exit_code == 0, done.output
    assert target.stat().st_mode & 0o777 == 0o600
    with tarfile.open(target) as tar:
        files = {member.name.split("/", 1)[1]: tar.extractfile(member).read() for member in tar}  # type: ignore[union-attr]
    assert {"manifest.json", "n1/cib-on-disk.xml", "n1/pengine/pe-input-3.xml", "n1/logs/ha-log",
            "n1/configuration/ha.cf", "n1/configuration/authkeys.methods", "n1/machine.txt"} <= set(files)  # fmt: skip
    for name, data in files.items():
        assert not [secret for secret in SECRETS if secret in data], name
    assert b"no more" in files["n1/logs/ha-log"], "a short secret is not searched for in free text"
    assert b'name="pin" value="******"' in files["n1/cib-on-disk.xml"], "but its own field is masked"
    assert b'name="ip" value="h"' in files["n1/cib-on-disk.xml"]
    manifest = json.loads(files["manifest.json"])
    for file in manifest["nodes"]["n1"]["files"]:
        assert hashlib.sha256(files["n1/" + file["name"]]).hexdigest() == file["sha256"]
    assert any("cib.xml: the cluster is not running" in remark for remark in manifest["nodes"]["n1"]["remarks"])


def test_a_guess_in_a_request_is_not_confirmed(root: Root) -> None:
    line = "2026-01-01T00:00:00.000Z n1 {}[7]: info: POST /v1/resources/kept-aside/start\n"
    (root.log_dir / "ha-log").write_text(line.format("mgmtd") + line.format("lrmd"))
    shown = collect(root, 0).files["logs/ha-log"].decode()
    assert shown == line.format("mgmtd") + line.format("lrmd").replace("kept-aside", MASK)


@pytest.mark.parametrize(("ran_with", "restarts"), [("ro,password=hush-now", False), ("ro,password=hush-old", True)])
def test_a_masked_cib_replays_alike_and_has_no_digest_of_a_secret(ran_with: str, restarts: bool) -> None:
    digest = operation_digest({"options": ran_with})
    cib = f"""<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1">
    <configuration><crm_config><cluster_property_set id="c"><nvpair id="s" name="stonith-enabled" value="false"/>
    </cluster_property_set></crm_config><nodes><node id="n1" uname="n1"/></nodes><resources>
    <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="i">
    <nvpair id="o" name="options" value="ro,password=hush-now"/></instance_attributes></primitive>
    </resources><constraints/></configuration><status>
    <node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="n1">
    <lrm_resources><lrm_resource id="fs" class="ocf" provider="heartbeat" type="Filesystem">
    <lrm_rsc_op id="fs_last_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0"
     transition-key="1:1:0:{"0" * 36}" op-digest="{digest}"/>
    </lrm_resource></lrm_resources></lrm></node_state></status></cib>""".encode()
    shown = mask_cib(cib)
    assert b"hush" not in shown and digest.encode() not in shown
    steps = [[step.operation for step in predict(each, 1_800_000_000).steps] for each in (cib, shown)]
    assert steps == [["stop", "start"] * restarts] * 2


def test_a_fail_count_is_no_secret_whatever_its_resource_is_called() -> None:
    pair = b'<nvpair id="f" name="fail-count-passbolt#start_0" value="INFINITY"/>'
    assert pair in mask_cib(b"<cib><status><node_state>" + pair + b"</node_state></status></cib>")


def test_what_a_node_of_an_earlier_release_sends_is_masked_again(root: Root) -> None:
    digest = operation_digest({"password": "hush-masked"}).encode()
    cib = b"""<cib><configuration><resources><primitive id="a"><instance_attributes id="i">
    <nvpair id="p" name="password" value="******"/></instance_attributes></primitive>
    <primitive id="b"><instance_attributes id="j"><nvpair id="u" name="url" value="db://me:hush-url@host/"/>
    </instance_attributes></primitive></resources></configuration><status><node_state uname="n2"><lrm_resource id="a">
    <lrm_rsc_op op-digest="%s"/></lrm_resource></node_state></status></cib>"""
    files = {"machine.txt": b"Heartbeat 0.2.0, Python", "cib.xml": cib % digest, "logs/ha-log": b"b: no hush-url\n"}
    old = Evidence("n2", files)
    mask_other_releases([old], root)
    assert old.files["logs/ha-log"] == b"b: no ******\n"
    assert b"hush" not in old.files["cib.xml"] and digest not in old.files["cib.xml"]


def test_the_key_of_remote_nodes_is_not_collected(root: Root) -> None:
    key_path(root).parent.mkdir()
    key_path(root).write_bytes(b"the key of the remote nodes")
    files = collect(root, 0).files
    assert files and not [name for name, data in files.items() if b"the key of the remote nodes" in data]


def test_nothing_is_overwritten(root: Root, short_path: Path) -> None:
    (short_path / "r.tar.gz").write_text("mine")
    done = CliRunner().invoke(report, [str(short_path / "r"), "--root", root.prefix])
    assert done.exit_code == 73 and (short_path / "r.tar.gz").read_text() == "mine"


def test_old_logs_are_left_out(root: Root) -> None:
    os.utime(root.log_dir / "ha-log", (1_000_000, 1_000_000))
    assert "logs/ha-log" not in collect(root, 2_000_000).files


def test_keys_that_only_root_may_read_are_no_error(root: Root, monkeypatch: pytest.MonkeyPatch) -> None:
    def as_hacluster(path: Path, read=evidence._bytes) -> bytes:
        if path == root.authkeys:
            raise PermissionError(13, "Permission denied")
        return read(path)

    monkeypatch.setattr(evidence, "_bytes", as_hacluster)
    assert [remark for remark in collect(root, 0).remarks if "authkeys" in remark] == [
        f"the methods of the keys are left out, because only root may read {root.authkeys}"
    ]


def test_a_malformed_cib_is_left_out(root: Root) -> None:
    (root.cib_dir / "cib.xml").write_bytes(CIB[:-9])
    found = collect(root, 0)
    assert "cib-on-disk.xml" not in found.files and any("not valid XML" in remark for remark in found.remarks)


def test_reports_of_other_nodes_are_merged(root: Root, short_path: Path) -> None:
    other = Evidence("n2", {"logs/ha-log": b"line\n"}, ["a remark"])
    with (short_path / "n2.tar.gz").open("wb") as out:
        write_archive(out, "x", [other], 0)
    done = CliRunner().invoke(report, [str(short_path / "all"), "--root", root.prefix, "--with",
                                       str(short_path / "n2.tar.gz"), "--node", "-oProxyCommand=x"])  # fmt: skip
    assert done.exit_code == 0, done.output
    with (short_path / "all.tar.gz").open("rb") as made:
        found = read_archive(made)
    assert [each.node for each in found] == ["-oProxyCommand=x", "n1", "n2"] and found[2] == other
    assert found[0].remarks == ["not asked: invalid host name '-oProxyCommand=x'"]


def garbage() -> list[bytes]:
    made = io.BytesIO()
    write_archive(made, "x", [Evidence("n1", {"a": b"1" * 5000})], 0)
    whole = made.getvalue()
    outside = io.BytesIO()
    with tarfile.open(fileobj=outside, mode="w:gz") as tar:
        tar.addfile(tarfile.TarInfo("x/../../etc/passwd"))
    link = io.BytesIO()
    with tarfile.open(fileobj=link, mode="w:gz") as tar:
        entry = tarfile.TarInfo("x/manifest.json")
        entry.type, entry.linkname = tarfile.SYMTYPE, "/etc/shadow"
        tar.addfile(entry)
    return [b"", b"x", whole[: len(whole) // 2], outside.getvalue(), link.getvalue()]


@pytest.mark.parametrize("number", range(5))
def test_a_file_that_is_not_a_report_is_refused(number: int) -> None:
    with pytest.raises(ArchiveError):
        read_archive(io.BytesIO(garbage()[number]))


@pytest.mark.parametrize(("name", "is_secret"), [
    ("passwd", True), ("password", True), ("login", True), ("secret_key", True), ("API_TOKEN", True), ("user", True),
    ("community", True), ("passthrough", False), ("passive", False), ("ip", False), ("keepalive", False),
    ("pcmk_host_map", False), ("monitor_username_format", False),
])  # fmt: skip
def test_secrets_are_recognised_by_name(name: str, is_secret: bool) -> None:
    cib = f'<cib><nvpair name="{name}" value="worth-it"/></cib>'.encode()
    assert (secrets_of(cib) == {"worth-it"}) == is_secret
    assert (MASK.encode() in (mask_cib(cib) or b"")) == is_secret


def test_node_and_resource_names_are_not_masked() -> None:
    """A parameter may equal a name (user mysql, the node of external/ipmi), and logs without names are useless."""
    cib = (b'<cib><configuration><crm_config><nvpair id="o" name="no-quorum-policy" value="no"/></crm_config>'
           b'<resources><primitive id="mysql" type="mysql"><nvpair id="u" name="user" value="mysql"/>'
           b'<nvpair id="p" name="pin" value="no"/></primitive></resources></configuration></cib>')  # fmt: skip
    assert secrets_of(cib) == {"no"}
    shown = mask_cib(cib) or b""
    assert b'<primitive id="mysql" type="mysql">' in shown and b'name="user" value="******"' in shown
    assert b'name="no-quorum-policy" value="no"' in shown, "a short secret is masked where it stands alone"
    text, secrets = masked_ha_cf("node alpha Beta\nstonith_host * external/ipmi beta 192.0.2.9 root geheim\n")
    assert secrets == {"root", "geheim"} and "node alpha Beta" in text and "192" not in text


@pytest.mark.heavy
def test_a_large_cib_is_masked_in_time() -> None:
    """The CIB has 500 passwords and the history of 500 resources. A report holds 20 such files."""
    pairs = "".join(f'<nvpair id="p{n}" name="password" value="word-{n}-"/>' for n in range(500))
    done = "".join(f'<lrm_rsc_op id="r{n}" operation="monitor" exit-reason="word-{n % 500}-"/>' for n in range(20_000))
    began_s = time.process_time()
    shown = mask_cib(f"<cib><configuration>{pairs}</configuration><status>{done}</status></cib>".encode())
    assert shown is not None and b"word-" not in shown
    assert time.process_time() - began_s < 3


def test_an_input_deleted_meanwhile_does_not_fail_the_report(root: Root, monkeypatch: pytest.MonkeyPatch) -> None:
    gone = folder_of(root) / "pe-input-2.xml"
    monkeypatch.setattr(Path, "iterdir", lambda folder: iter([gone, folder / "pe-input-3.xml"]))
    assert "pengine/pe-input-3.xml" in collect(root, 0).files


def test_the_longest_secret_is_masked_first() -> None:
    assert mask("abcdef abcd", {"abcd", "abcdef", "no"}) == f"{MASK} {MASK}"
    text, secrets = masked_keys("# note\nauth 2\n1 crc\n2 sha1 my word\nwhat is this\n")
    assert secrets == {"my", "my word"} and "my word" not in text and "what" not in text and "2 sha1" in text


def test_crm_report_accepts_the_options_of_pcs(root: Root, short_path: Path) -> None:
    target = short_path / "pcs"
    done = CliRunner().invoke(crm_report, ["-f", "2026-01-01 10:00:00", "-t", "2026-01-02", "-S", str(target)],
                              env={"HA_ROOT": root.prefix})  # fmt: skip
    assert done.exit_code == 0 and (short_path / "pcs.tar.gz").exists(), done.output
    assert CliRunner().invoke(crm_report, ["-f", "soon", str(target)]).exit_code == 1


def test_a_key_that_is_commented_out_is_not_shown() -> None:
    text, found = masked_keys("auth 2 # was old-word\n#1 sha1 old-word\n2 sha1 new-word # since May\n")
    assert "-word" not in text and "auth 2" in text
    assert found == {"new-word"}


@pytest.mark.parametrize("directive", ["#stonith_host", " ## stonith_host", "STONITH_HOST"])
def test_a_device_that_is_commented_out_or_in_capitals_is_masked(directive: str) -> None:
    text, _ = masked_ha_cf(f"{directive} * apcmaster 192.0.2.9 apc outlet-word\n")
    assert text == f"{directive} * apcmaster {MASK} {MASK} {MASK}\n"
