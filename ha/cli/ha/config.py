# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha config` group."""

from __future__ import annotations

import click

from ha.cli.ha.lazy_verbs import LazyCommands

VERBS = {
    "check": ("ha.cli.ha.config_check", "check"),
    "convert": ("ha.cli.ha.convert", "convert"),
    "diff": ("ha.cli.ha.config_history", "diff"),
    "edit": ("ha.cli.ha.config_edit", "edit"),
    "export": ("ha.cli.ha.config_export", "export"),
    "history": ("ha.cli.ha.config_history", "history"),
    "restore": ("ha.cli.ha.config_history", "restore"),
    "schema": ("ha.cli.ha.config_export", "schema"),
}


@click.group(cls=LazyCommands, verbs=VERBS)
def config() -> None:
    """Export, check, edit and restore the configuration."""
