# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads and changes the running cluster with the tools that both managers have. Everything raises ClientError."""

from __future__ import annotations

import math
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from lxml import etree
from lxml.etree import _Element as Element

from ha.admin.adoption.model import Manager
from ha.admin.command_names import SBIN
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Step
from ha.client.plan.prediction import step_of
from ha.config.convert.cib_text import read
from ha.config.convert.model import ConversionError
from ha.masking import mask
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

TIMEOUT_S = 120


def run(*command: str, data: bytes = b"", timeout_s: float | None = TIMEOUT_S) -> bytes:
    """Run a program with `data` as its input, and return its output."""
    name = " ".join((Path(command[0]).name, *command[1:2]))
    try:
        done = subprocess.run(command, input=data, capture_output=True, timeout=timeout_s, cwd="/", check=False)
    except subprocess.TimeoutExpired as error:
        raise ClientError(Exit.TIMEOUT, f"'{name}' did not end within {timeout_s:g} s") from error
    except OSError as error:
        raise ClientError(Exit.ERROR, f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode:
        reason = mask(done.stderr.decode(errors="replace").strip()) or f"exit code {done.returncode}"
        raise ClientError(Exit.ERROR, f"'{name}' failed: {reason}")
    return done.stdout


def parsed(data: bytes) -> Element:
    """Return the tree of a CIB."""
    try:
        return read(("the CIB", data))
    except ConversionError as error:
        raise ClientError(Exit.DATA_ERROR, str(error)) from error


def view(data: bytes) -> Cluster:
    """Return the cluster that a CIB describes now."""
    try:
        return view_of(data, int(time.time()))
    except CibError as error:
        raise ClientError(Exit.DATA_ERROR, f"the CIB cannot be used: {error}") from error


class Tools:
    """The tools of the manager that runs on this node."""

    def __init__(self, root: Root, manager: Manager) -> None:
        self._folder = root.path(SBIN) if manager == "Pacemaker" else Path(sys.prefix, "bin")

    def query(self) -> bytes:
        return self._run("cibadmin", "--query")

    def modify(self, section: Element) -> None:
        """Merge a section of the CIB, or the attributes of <cib>, into the present one."""
        self._run("cibadmin", "--modify", "--xml-pipe", data=etree.tostring(section))

    def delete(self, xpath: str) -> None:
        self._run("cibadmin", "--delete-all", "--force", "--xpath", xpath)

    def set_transient(self, node: str, name: str, value: str) -> None:
        self._run("attrd_updater", f"--node={node}", f"--name={name}", f"--update={value}")

    def set_standby(self, node: str, is_on: bool) -> None:
        self._run("crm_attribute", f"--node={node}", "--name=standby", f"--update={'on' if is_on else 'off'}")

    def await_idle(self, timeout_s: float) -> None:
        self._run("crm_resource", "--wait", f"--timeout={math.ceil(timeout_s)}s", timeout_s=timeout_s + TIMEOUT_S)

    def plan(self, cib: Element) -> list[Step]:
        """Return the next transition for this CIB, from the manager's own scheduler. Unfencing is left out."""
        with tempfile.TemporaryDirectory(prefix="ha-move-") as folder:
            source, graph = Path(folder, "cib.xml"), Path(folder, "graph.xml")
            source.write_bytes(etree.tostring(cib))
            self._run("crm_simulate", "--run", "--quiet", f"--xml-file={source}", f"--save-graph={graph}")
            actions = etree.parse(graph).findall("synapse/action_set/*")
        wanted = (each for each in actions if each.find("attributes[@CRM_meta_stonith_action='on']") is None)
        return [step for action in wanted if (step := step_of(action, 1)) is not None]

    def _run(self, tool: str, *arguments: str, data: bytes = b"", timeout_s: float = TIMEOUT_S) -> bytes:
        return run(str(self._folder / tool), *arguments, data=data, timeout_s=timeout_s)
