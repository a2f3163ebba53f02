# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a compatible tool in the test's process, where no toolsd saves it the start of an interpreter."""

import contextlib
import io
import subprocess


def run_tool(tool, root, *arguments):
    """Call the `main` of the module `tool` for the node at `root`, and return the result as subprocess.run does."""
    words = ["--root", root.prefix, *arguments]
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()) as errors:
        status = tool.main(words)
    return subprocess.CompletedProcess(words, status, out.getvalue(), errors.getvalue())
