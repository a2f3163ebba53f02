# SPDX-License-Identifier: GPL-2.0-or-later
"""The file of a backup."""

import hashlib
import json

import pytest

from ha.admin.backup import archive, saving
from ha.client.errors import ClientError
from tests.unit.backup.machines import cib


def format_1(path="/etc/ha.d/authkeys", node="n1", mode=0o600):
    """Return a backup as release 0.3.0 writes it, which every later release must read."""
    entry = {"path": path, "data": "a2V5", "mode": mode, "user": "root", "group": "haclient"}
    endpoint = {"address": "127.0.0.1", "port": 694, "is_required": True, "group": ""}
    node_list = {"votes": {node: 1}, "version": 2, "deleted": ["n9"]}
    body = json.dumps({
        "created": "2026-01-02T03:04:05+00:00", "release": "0.3.0",
        "cluster": {
            "name": "web", "layer": "heartbeat", "nodes": [node], "cib": cib(), "node_list": node_list,
            "view_number": 5,
        },
        "copies": {node: {"entries": [entry], "endpoints": [endpoint], "enabled_units": ["heartbeat"]}},
    }, separators=(",", ":"))  # fmt: skip
    return f"ha-cluster-backup 1 {hashlib.sha256(body.encode()).hexdigest()}\n{body}\n".encode()


def test_format_1_is_read_whole(tmp_path):
    (tmp_path / "file").write_bytes(format_1())
    assert archive.encode(archive.read(tmp_path / "file")) == format_1()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32"])
def test_a_backup_is_read_as_windows_saves_it(tmp_path, encoding):
    (tmp_path / "file").write_bytes(format_1().decode().replace("\n", "\r\n").encode(encoding))
    assert archive.encode(archive.read(tmp_path / "file")) == format_1()


@pytest.mark.parametrize(("data", "cause"), [
    (b"", "not written by"),
    (b"BZh91AY&SY\xff", "not written by"),
    (cib().encode(), "init NAME .* --cib FILE"),
    (format_1()[:-9], "truncated"),
    (format_1().replace(b"a2V5", b"a2V6"), "damaged"),
    (format_1().replace(b"backup 1", b"backup 2"), "format 2"),
    (format_1("/etc/ha.d/../motd"), "invalid path"),
    (format_1("etc/ha.d/ha.cf"), "invalid path"),
    (format_1("/etc/ha.d/a\0"), "invalid path"),
    (format_1("/etc/ha.d.other/file"), "not a file of the cluster"),
    (format_1("/etc/motd"), "not a file of the cluster"),
    (format_1(node="-v"), "nodes"),
    (format_1(node="../n1"), "nodes"),
    (format_1(mode=0o4755), "mode"),
], ids=lambda each: each if isinstance(each, str) else "")  # fmt: skip
def test_an_invalid_file_is_refused(tmp_path, data, cause):
    (tmp_path / "file").write_bytes(data)
    with pytest.raises(ClientError, match=f"invalid backup .*/file: .*{cause}"):
        archive.read(tmp_path / "file")


def test_an_oversized_file_is_refused(tmp_path, monkeypatch):
    (tmp_path / "file").write_bytes(format_1())
    monkeypatch.setattr(archive, "MAX_BACKUP_BYTES", len(format_1()) - 1)
    with pytest.raises(ClientError, match="larger than"):
        archive.read(tmp_path / "file")


def test_a_file_is_private_and_replaced_only_on_request(old, tmp_path):
    backup, path = saving.collect(old.shell), tmp_path / "file"
    archive.write(path, backup)
    assert path.stat().st_mode & 0o777 == 0o600
    path.write_text("other")
    path.chmod(0o644)
    with pytest.raises(ClientError, match="--force"):
        archive.check_target(path, replace=False)
    with pytest.raises(ClientError, match="File exists"):
        archive.write(path, backup)
    assert path.read_text() == "other"
    archive.write(path, backup, replace=True)
    assert path.stat().st_mode & 0o777 == 0o600 and archive.read(path) == backup
