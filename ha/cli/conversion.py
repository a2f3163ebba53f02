# SPDX-License-Identifier: GPL-2.0-or-later
"""Input and output that `ha config convert` and `haresources2cib` share."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

import click

from ha.cli.render import terminal
from ha.client.exit_codes import Exit
from ha.config.convert.model import Remark
from ha.lib.directives import MAX_CONFIG_BYTES, ConfigError, decoded
from ha.lib.errors import with_remedy
from ha.lib.escaping import printable
from ha.lib.whole_file import read_text
from ha.root import Root, RootError

INCOMPLETE = Exit.ERROR
STONITH_QUERY_S = 10
RESOURCE_D = "/etc/ha.d/resource.d"


def below_root(path: str) -> Callable[[], str]:
    """Return the default for an option that names one of the node's files. It honours HA_ROOT."""

    def default() -> str:
        try:
            return str(Root.choose(None).path(path))
        except RootError as error:
            raise click.UsageError(str(error)) from error

    return default


def script_names(directory: str) -> frozenset[str]:
    """Return the names of the heartbeat-class scripts in a directory, which need not exist."""
    scripts = Path(directory)
    return frozenset(entry.name for entry in scripts.iterdir()) if scripts.is_dir() else frozenset()


def stonith_parameters(plugin: str) -> tuple[str, ...] | None:
    """Return the parameter names of a Linux-HA plug-in, from cluster-glue's `stonith` command, or None on failure."""
    program = shutil.which("stonith")
    if program is None:
        return None
    try:
        asked = subprocess.run(
            [program, "-t", plugin, "-n"], capture_output=True, text=True, timeout=STONITH_QUERY_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired, ValueError):
        return None
    return tuple(asked.stdout.split()) if asked.returncode == 0 else None


def text_of(path: str) -> str:
    try:
        if path == "-":
            return decoded(sys.stdin.buffer.read(MAX_CONFIG_BYTES + 1), path)
        return read_text(Path(path))
    except ConfigError as error:
        fail(error.text, Exit.DATA_ERROR, error.remedy)
    except (OSError, ValueError) as error:
        fail(f"{path}: {getattr(error, 'strerror', error)}", Exit.NO_INPUT)


def fail(text: str, code: int, remedy: str = "") -> NoReturn:
    raise SystemExit(terminal.error("ha config convert", printable(with_remedy(text, remedy)), code, remedy))


def report(remarks: tuple[Remark, ...]) -> list[str]:
    """Return a conversion's remarks as lines of text: lost settings first, then changed ones, then the totals."""
    lines = []
    for weight in ("lost", "changed"):
        for remark in remarks:
            if remark.weight == weight:
                lines.append(": ".join(filter(None, (weight, remark.source, remark.where, remark.what))))
                lines += [f"    {remark.advice}"] if remark.advice else []
    lost = sum(remark.weight == "lost" for remark in remarks)
    return [*map(printable, lines), f"{lost} lost, {len(remarks) - lost} changed"]
