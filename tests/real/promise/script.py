# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a part of the script on a playground of one release."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

import ha
from tests.documents import REPOSITORY
from tests.lab.machines.images import RELEASES
from tests.real.promise import commands, http_calls, python_calls
from tests.real.promise.commands import Command
from tests.real.promise.facts import Facts

PYTHON_PAGE = "docs/reference/python.md"
CONFIGURATION = """
<configuration>
  <resources>
    <group id="web">
      <primitive id="first" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="first-set"><nvpair id="first-fake" name="fake" value="old"/></instance_attributes>
        <operations><op id="first-monitor" name="monitor" interval="60s" timeout="20s"/></operations>
      </primitive>
      <primitive id="second" class="ocf" provider="heartbeat" type="Dummy">
        <operations><op id="second-monitor" name="monitor" interval="60s" timeout="20s"/></operations>
      </primitive>
    </group>
    <clone id="everywhere">
      <primitive id="copy" class="ocf" provider="heartbeat" type="Dummy">
        <operations><op id="copy-monitor" name="monitor" interval="60s" timeout="20s"/></operations>
      </primitive>
    </clone>
  </resources>
  <constraints><rsc_location id="home" rsc="web" node="n2" score="1000"/></constraints>
</configuration>
"""


@dataclass(frozen=True)
class Playground:
    tree: Path
    releases: list[str]
    """The release that runs, and the earlier ones. It gets the calls that one of them has introduced."""
    folder: Path
    environment: dict[str, str]

    def prepare(self, line: str) -> str:
        return commands.prepare(line, self.environment, self.folder)


@contextlib.contextmanager
def _playground(tree: Path, release: str) -> Iterator[Playground]:
    known = list(dict.fromkeys([*RELEASES, ha.__version__]))
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp", ignore_cleanup_errors=True) as folder:
        environment = os.environ | {
            "PYTHONPATH": f"{tree}:{REPOSITORY}",
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HA_PLAYGROUND": f"{folder}/playground",
            "HA_ROOT": f"{folder}/playground/n1",
            "TERM": "xterm-256color",
        }
        playground = Playground(tree, known[: known.index(release) + 1], Path(folder), environment)
        assert playground.prepare("ha --version").split()[-1] == release
        Path(folder, "cib.xml").write_text(CONFIGURATION)
        profile = "default" if release == "0.1.0" else "vm"  # A busy machine needs the longer deadtime.
        try:
            playground.prepare(f"ha playground up --profile {profile} --cib cib.xml && crm_resource --wait")
            yield playground
        finally:
            playground.prepare("ha playground down")


def _play_commands(run: Callable[[Command, dict[str, str], Path], set[str]], playground: Playground) -> Facts:
    found, names = {}, set()
    for command in commands.read_commands():
        name = f"{command.section}: {command.line}"
        while name in names:
            name += " (again)"
        names.add(name)
        if command.since not in playground.releases:
            continue
        if command.form == commands.PREPARATION:
            playground.prepare(command.line)
        else:
            found[name] = run(command, playground.environment, playground.folder)
    return found


def _play_http(playground: Playground) -> Facts:
    tokens = {
        role: playground.prepare(f"ha web token create {role} --role {role}").strip()
        for role in ("viewer", "operator", "admin")
    }
    serve = ["ha", "web", "serve", "--listen", "127.0.0.1:0"]
    options = {"env": playground.environment, "cwd": playground.folder, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(serve, **options) as mgmtd:
        try:
            return http_calls.play(mgmtd.stdout.readline().split()[2], tokens, playground.releases)
        finally:
            mgmtd.terminate()


def _play_python(playground: Playground) -> Facts:
    playground.prepare("ha config export >cluster.yaml")
    printed = playground.prepare(f"python -P -m {python_calls.__name__} {playground.tree}/{PYTHON_PAGE}")
    return {name: set(each) for name, each in json.loads(printed).items()}


class Part(NamedTuple):
    since: str
    play: Callable[[Playground], Facts]


PARTS = {
    "pipes": Part("0.1.0", partial(_play_commands, commands.with_pipes)),
    "terminal": Part("0.1.0", partial(_play_commands, commands.with_terminal)),
    "http": Part("0.2.0", _play_http),
    "python": Part("0.2.0", _play_python),
}


def releases_with(part: str) -> list[str]:
    releases = list(RELEASES)
    return releases[releases.index(PARTS[part].since) :]


def play(part: str, tree: Path, release: str) -> Facts:
    """Return the facts of the program in the source folder `tree`. Each part gets a new playground."""
    with _playground(tree, release) as playground:
        return PARTS[part].play(playground)
