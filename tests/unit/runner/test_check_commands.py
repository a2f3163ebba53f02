# SPDX-License-Identifier: GPL-2.0-or-later
"""A check's command that cannot run is recognized without running it, and one that can is never refused."""

import subprocess

import pytest

from ha.root import Root
from ha.runner.check_commands import CommandError, find_command, script_obstacle

PATH = "/usr/bin:/bin"


@pytest.fixture
def installed(short_path):
    root = Root.choose(short_path)
    path = root.config_dir / "check.d" / "ready"
    path.parent.mkdir(0o755, parents=True)

    def install(content, mode=0o755):
        path.write_bytes(content)
        path.chmod(mode)
        return root, path

    return install


def runs(path):
    try:
        return subprocess.run([path], env={"PATH": PATH}, capture_output=True, check=False).returncode == 0
    except OSError:
        return False


@pytest.mark.parametrize(("content", "cause"), [
    (b"#!/bin/sh\r\nexit 0\r\n", "CRLF"), (b"#!/bin/sh -e\r\n", "CRLF"), (b"#!/usr/bin/env sh\r\n", "CRLF"),
    (b"\xef\xbb\xbf#!/bin/sh\n", "byte order mark"), (b"exit 0\n", "#!/bin/sh"), (b"", "#!/bin/sh"),
    (b"\n#!/bin/sh\n", "#!/bin/sh"), (b"#!/usr/bin/absent -x\n", "interpreter '/usr/bin/absent'"),
    (b"#!/usr/bin/env absent\n", "interpreter 'absent'"), (b"#!bash\n", "interpreter 'bash'"),
])  # fmt: skip
def test_the_cause_is_named(installed, content, cause):
    root, path = installed(content)
    with pytest.raises(CommandError, match=cause):
        find_command(root, "ready", PATH)
    assert not runs(path)


@pytest.mark.parametrize("line", [b"#!/bin/sh", b"#! /bin/sh\t-e ", b"#!/usr/bin/env  sh ", b"#!/usr/bin/env -S sh -e"])
def test_a_script_that_runs_is_found(installed, line):
    root, path = installed(line + b"\nexit 0\n")
    assert find_command(root, "ready", PATH) == path and runs(path)


def test_a_missing_x_bit_is_named(installed):
    with pytest.raises(CommandError, match="x bit"):
        find_command(installed(b"#!/bin/sh\n", 0o644)[0], "ready")


def test_an_interpreter_that_may_be_on_shared_storage_is_missed_only_after_a_failure(installed):
    root, path = installed(b"#!/srv/absent/bin/python\n")
    assert find_command(root, "ready", PATH) == path
    assert "/srv/absent/bin/python" in script_obstacle(path, has_failed=True)
