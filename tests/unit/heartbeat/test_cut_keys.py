# SPDX-License-Identifier: GPL-2.0-or-later
"""Release 0.1.0 truncated a key at `#`. Upgraded nodes keep that key until it is rotated; others use the whole key."""

import pytest
from click.testing import CliRunner

from ha.cli.ha.cluster import cluster
from ha.cli.ha.keys import keys
from ha.heartbeat.daemon import _record_cut_keys
from ha.heartbeat.io import identity
from ha.heartbeat.io.config import load_key_file
from ha.root import Root

KEYS = "auth 1\n1 sha1 Se#cret\n"


def node(path, authkeys=KEYS):
    root = Root(str(path))
    root.config_dir.mkdir(parents=True)
    root.ha_cf.write_text("node a b\nbcast lo\n")
    root.authkeys.touch(0o600)
    root.authkeys.write_text(authkeys)
    return root


def write_state(root):
    """Write the state that every release writes at start. Release 0.1.0 writes nothing else."""
    identity.share(root)
    root.state("heartbeat").mkdir(parents=True, exist_ok=True)
    (root.state("heartbeat") / "hb_generation").write_text("7\n")


def start(root):
    _record_cut_keys(root)
    write_state(root)
    return secrets(root)


def secrets(root):
    return [key.secret for key in load_key_file(root).keys.keys]


def run(command, *arguments):
    result = CliRunner().invoke(command, arguments)
    assert result.exit_code == 0, result.output
    return result


def test_a_new_node_uses_the_whole_key_at_every_start(short_path):
    root = node(short_path)
    assert secrets(root) == start(root) == start(root) == [b"Se#cret"]
    assert not load_key_file(root).warnings


def test_state_of_heartbeat_3_does_not_cut_the_key(short_path):
    root = node(short_path)
    root.state_dir.mkdir(parents=True)
    (root.state_dir / "hb_generation").write_text("5\n")
    assert start(root) == start(root) == [b"Se#cret"]


def test_an_upgraded_node_keeps_the_cut_key_and_warns(short_path):
    write_state(root := node(short_path))
    assert secrets(root) == start(root) == start(root) == [b"Se"]
    (warning,) = load_key_file(root).warnings
    assert "key 1 is used only up to its `#`" in warning and "cret" not in warning


def test_keys_that_come_after_the_upgrade_are_whole(short_path):
    write_state(root := node(short_path))
    start(root)
    root.authkeys.write_text(KEYS + "2 sha1 Se#cret\n")
    assert secrets(root) == start(root) == [b"Se", b"Se#cret"]
    root.authkeys.write_text("auth 1\n1 sha1 Se#other\n")
    assert start(root) == [b"Se#other"]
    assert not load_key_file(root).warnings


def test_a_line_that_the_old_release_refused_is_not_cut(short_path):
    write_state(root := node(short_path, "auth 1\n1 sha1 #secret\n"))
    assert start(root) == [b"#secret"]


@pytest.mark.parametrize(("is_upgraded", "secret"), [(True, b"Se"), (False, b"Se#cret")])
def test_rotation_keeps_the_key_in_use(short_path, is_upgraded, secret):
    root = node(short_path)
    if is_upgraded:
        write_state(root)
    start(root)
    run(keys, "add", "--root", root.prefix)
    assert start(root)[0] == secret


@pytest.mark.parametrize("has_old_state", [False, True])
@pytest.mark.parametrize(("is_upgraded", "secret"), [(True, b"Se"), (False, b"Se#cret")])
def test_a_node_that_joins_gets_the_key_in_use(short_path, is_upgraded, secret, has_old_state):
    first, second = node(short_path / "a"), Root(str(short_path / "b"))
    if is_upgraded:
        write_state(first)
    start(first)
    if has_old_state:
        write_state(second)
    file = str(short_path / "invitation")
    fingerprint = run(cluster, "invite", "--root", first.prefix, "--output", file).output.split()[-1]
    run(cluster, "join", file, "--root", second.prefix, "--self", "B", "--fingerprint", fingerprint)
    assert start(second) == start(second) == [secret]
