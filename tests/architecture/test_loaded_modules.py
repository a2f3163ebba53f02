# SPDX-License-Identifier: GPL-2.0-or-later
"""Most of a command's time goes into imports, so the number of the product's modules that it loads has a limit.

To see what has pulled in too much, run the command with PYTHONPROFILEIMPORTTIME=1.
"""

import subprocess
import sys

import pytest

from ha.admin import SERVERS
from tests.architecture.test_source_files import REPOSITORY
from tests.unit.pe.small_cib import cib, primitive

RUN_HA = "from ha.cli import entry; entry.enter('ha')"
LIST_AT_EXIT = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))"
PACKAGES_OF_ONE_THING = {
    "ha.cib.schema",
    "ha.cli.compat.crm_mon",
    "ha.cli.compat.crm_resource",
    "ha.cli.compat.crm_simulate",
    "ha.lrm.io.systemd",
}
"""These packages may import their parts, because nobody uses a part alone."""


def loaded_by(code, *arguments):
    """Return the product's modules that a new process has loaded after it has run this code."""
    command = [sys.executable, "-c", f"{LIST_AT_EXIT}; {code}", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    return {name for name in done.stderr.split() if name.startswith("ha.")}


@pytest.mark.parametrize(
    ("line", "limit"),
    [
        ("--version", 30),
        ("--help", 30),
        ("cluster serve --help", 50),
        ("playground exec --help", 200),
        ("config export --help", 330),
    ],
)
def test_a_verb_loads_only_a_part_of_the_product(line, limit):
    loaded = loaded_by(RUN_HA, *line.split())
    assert "ha.cli.ha.root_group" in loaded and len(loaded) <= limit


@pytest.mark.parametrize(("line", "limit"), [("resource list", 275), ("node standby n1", 345)])
def test_so_does_a_verb_that_reads_or_changes_the_cib(line, limit, tmp_path, short_path, monkeypatch):
    (tmp_path / "cib.xml").write_bytes(cib(resources=primitive("app")))
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    loaded = loaded_by(RUN_HA, *line.split())
    assert "ha.pe.view" in loaded and len(loaded) <= limit


@pytest.mark.parametrize(
    ("line", "limit"), [("crm_resource --locate --resource app", 258), ("crm_simulate --quiet --run", 230)]
)
def test_so_does_a_tool_of_pacemaker_on_a_file(line, limit, tmp_path):
    (tmp_path / "cib.xml").write_bytes(cib(resources=primitive("app")))
    name, *options = line.split()
    loaded = loaded_by(f"from ha.cli import entry; entry.enter('{name}')", *options, "-x", tmp_path / "cib.xml")
    assert "ha.pe.view" in loaded and len(loaded) <= limit


def test_the_packages_are_maps_that_load_next_to_nothing():
    folders = (path.parent.relative_to(REPOSITORY) for path in REPOSITORY.glob("ha/**/__init__.py"))
    packages = {".".join(folder.parts) for folder in folders} - PACKAGES_OF_ONE_THING
    modules = loaded_by(f"import {', '.join(packages)}") - packages
    assert len(packages) > 100 and len(modules) <= 30, sorted(modules)


@pytest.mark.parametrize(
    ("module", "limit"), [(SERVERS["nodes"], 290), (SERVERS["rotation"], 130), ("ha.drill.job", 170)]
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
