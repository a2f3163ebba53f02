# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the operator's command on a copy of the CIB, and keeps it away from the running cluster.

Every command runs in the sandbox. Where the system provides none, only commands that are known to stay on the copy run.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from ha.client.exit_codes import Exit
from ha.client.plan import pcs, sandbox
from ha.client.plan.model import PlanError
from ha.ipc.client import READ_ONLY_VARIABLE
from ha.root import Root

_EDITING_TOOLS = ("cibadmin", "crm_attribute", "crm_master", "crm_resource", "crm_standby", "crm_ticket")
_SYSTEM_FOLDERS = ("/boot", "/dev", "/etc", "/proc", "/run", "/sys", "/usr", "/var")
_EMPTIED = ("/dev/shm", "/var/cache/crm", "/var/log/crmsh")
"""The cluster's shared memory, and the folders that crmsh must be able to write to."""


def run_on_copy(command: Sequence[str], copy: Path, root: Root, output: int | None = None) -> int:
    """Run `command` on the CIB in `copy`, whose folder is its scratch space, and return its exit code.

    Its standard output and error go to the descriptor `output`. Raises PlanError if the command is refused, OSError
    if it cannot be executed.
    """
    environment = _environment(copy)
    is_pcs = os.path.basename(command[0]) == "pcs"
    if is_pcs:
        command = [command[0], *pcs.on_file(command[1:], str(copy))]
    else:
        _redirect_pcs(copy.parent / "bin", environment)
    try:
        return sandbox.run(command, environment, _files(copy.parent, root), output)
    except sandbox.SandboxUnavailable as error:
        if not is_pcs and not _is_editing_tool(command, environment["PATH"]):
            raise PlanError(
                Exit.ERROR,
                f"cannot isolate {command[0]} from the running cluster ({error}), so it was not run. ",
                f"Plan with pcs, {', '.join(_EDITING_TOOLS)}, --edit or --cib FILE",
            ) from error
    return subprocess.run(command, env=environment, stdout=output, stderr=output, check=False).returncode


def may_be_interactive(command: Sequence[str]) -> bool:
    """Return False for the tools that are known to ask no questions and to open no editor."""
    name = os.path.basename(command[0])
    if name in ("pcs", "crm"):
        return "edit" in command or (name == "crm" and len(command) < 3)
    return name not in _EDITING_TOOLS and not name.startswith("crm_") and name != "ha"


def _own_folders() -> list[str]:
    """Return the folders of our tools. That of `ha` counts only if the tools beside it are not Pacemaker's."""
    folder = os.path.dirname(os.path.abspath(sys.argv[0]))
    is_ours = os.path.dirname(os.path.realpath(f"{folder}/cibadmin")) == os.path.dirname(os.path.realpath(sys.argv[0]))
    return [os.path.dirname(sys.executable), *([folder] if is_ours else [])]


def _environment(copy: Path) -> dict[str, str]:
    """Return an environment in which our tools are found first, and nothing names the live CIB or a shadow of it."""
    given = {name: value for name, value in os.environ.items() if not name.startswith("CIB_")}
    path = os.pathsep.join([*_own_folders(), os.environ.get("PATH", os.defpath)])
    return {**given, "CIB_file": str(copy), "PATH": path, "TMPDIR": str(copy.parent), READ_ONLY_VARIABLE: "1"}


def _redirect_pcs(folder: Path, environment: dict[str, str]) -> None:
    """Put a `pcs` that adds -f first on the PATH, for scripts."""
    program = shutil.which("pcs", path=environment["PATH"])
    if program is not None:
        folder.mkdir()
        stand_in = shlex.join([sys.executable, "-P", "-m", pcs.__name__, os.path.abspath(program)])
        (folder / "pcs").write_bytes(os.fsencode(f'#!/bin/sh\nexec {stand_in} "$@"\n'))
        (folder / "pcs").chmod(0o700)
        environment["PATH"] = f"{folder}{os.pathsep}{environment['PATH']}"


def _is_editing_tool(command: Sequence[str], path: str) -> bool:
    """Return True for our tools that honour CIB_file and only read, unless they run an agent (--force-stop)."""
    folder, name = os.path.split(shutil.which(command[0], path=path) or "")
    runs_agent = any(argument.startswith("--force-") for argument in command)
    return name in _EDITING_TOOLS and os.path.abspath(folder) in _own_folders() and not runs_agent


def _files(scratch: Path, root: Root) -> sandbox.Files:
    """Let the command write to the temporary, home and current folders, but not to the system's or a node's."""
    protected = _existing(path for each in (root, Root.choose()) for path in _node_folders(each))
    own = [path for path in _existing([os.path.expanduser("~"), "."]) if not _is_within(path, _SYSTEM_FOLDERS)]
    writable = [path for path in (*_existing(["/tmp", "/var/tmp"]), *own) if not _is_within(path, protected)]
    kept = os.path.realpath(scratch)
    emptied = [path for path in _existing(_EMPTIED) if not _is_within(kept, [path])]
    return sandbox.Files([*writable, kept], protected, emptied, _our_tools())


def _our_tools() -> dict[str, str]:
    """Map the tools that pcs calls by their path to ours. Pacemaker's own reject the CIB of a Heartbeat cluster."""
    found = {f"/usr/sbin/{name}": shutil.which(name, path=os.pathsep.join(_own_folders())) for name in pcs.TOOLS}
    return {path: ours for path, ours in found.items() if ours and os.path.isfile(path) and not os.path.islink(path)}


def _node_folders(root: Root) -> list[Path]:
    """Return the folders of this node, and of the nodes beside it, as in a playground."""
    if not root.prefix:
        return [root.config_dir, root.state_dir]
    beside = Path(root.prefix).parent.glob("*")
    return [Path(root.prefix), *(path for path in beside if os.path.isdir(Root(str(path)).config_dir))]


def _existing(paths: Iterable[str | Path]) -> list[str]:
    return sorted({os.path.realpath(path) for path in paths if os.path.isdir(path)} - {"/"})


def _is_within(path: str, folders: Iterable[str]) -> bool:
    return any(Path(path).is_relative_to(folder) for folder in folders)
