# SPDX-License-Identifier: GPL-2.0-or-later
"""Most of a command's time goes into imports, so the number of the product's modules that it loads has a limit.

To see what has pulled in too much, run the command with PYTHONPROFILEIMPORTTIME=1.
"""

import subprocess
import sys

import pytest

from ha.admin import SERVERS

RUN_HA = "from ha.cli import entry; entry.enter('ha')"
LIST_AT_EXIT = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))"


def loaded_by(code, *arguments):
    """Return the product's modules that a new process has loaded after it has run this code."""
    command = [sys.executable, "-c", f"{LIST_AT_EXIT}; {code}", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    return {name for name in done.stderr.split() if name.startswith("ha.")}


@pytest.mark.parametrize(
    ("line", "limit"),
    [("--version", 45), ("--help", 45), ("cluster serve --help", 50), ("resource list --help", 500)],
)
def test_a_verb_loads_only_a_part_of_the_product(line, limit):
    loaded = loaded_by(RUN_HA, *line.split())
    assert "ha.cli.ha.root_group" in loaded and len(loaded) <= limit


@pytest.mark.parametrize(
    ("module", "limit"), [(SERVERS["nodes"], 420), (SERVERS["rotation"], 130), ("ha.drill.job", 170)]
)
def test_so_does_a_process_that_a_command_starts_on_each_node(module, limit):
    loaded = loaded_by(f"import {module}")
    assert module in loaded and len(loaded) <= limit


def test_toolsd_has_loaded_the_status_that_it_serves():
    assert "ha.cli.ha.status" in loaded_by("import ha.toolsd.daemon")


def test_a_mistyped_verb_of_ha_cluster_is_compared_with_all_verbs():
    code = "from ha.cli.ha.cluster import cluster; cluster.get_command(None, 'rol'); print(*cluster.commands)"
    assert {"init", "roll", "self-test"} <= set(
        subprocess.check_output([sys.executable, "-c", code], text=True).split()
    )
