# SPDX-License-Identifier: GPL-2.0-or-later
"""The init script's try-restart, with an rmd that only records its calls."""

import os
import subprocess

import pytest

from tests.documents import REPOSITORY

RMD = """#!/bin/sh
case $1 in
--status) [ -e running ] || exit 3 ;;
--stop) rm -f running && echo stop >>calls ;;
"") touch running && echo start >>calls ;;
esac
"""


@pytest.mark.parametrize(("is_running", "calls"), [(True, ["stop", "start"]), (False, [])])
def test_only_a_running_node_is_restarted(tmp_path, is_running, calls):
    rmd = tmp_path / "rmd"
    rmd.write_text(RMD)
    rmd.chmod(0o755)
    (tmp_path / "calls").touch()
    if is_running:
        (tmp_path / "running").touch()
    environment = {"PATH": os.defpath, "RMD": str(rmd)}
    subprocess.run([REPOSITORY / "init/heartbeat", "try-restart"], cwd=tmp_path, env=environment, check=True)
    assert (tmp_path / "calls").read_text().split() == calls
