# SPDX-License-Identifier: GPL-2.0-or-later
"""The shell of a verb that works on several nodes."""

from __future__ import annotations

import click

from ha.admin.kit.shell import Shell
from ha.root import Root


def open_shell(root: Root, own: str) -> Shell:
    """Return a shell whose connections end with the running verb."""
    shell = Shell(root, own)
    click.get_current_context().call_on_close(shell.close)
    return shell
