# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha explain`: show why a resource runs where it does, or why it is stopped."""

from __future__ import annotations

import gc

import click

from ha.cli.ha.conventions import examples, reading_verb
from ha.cli.render.explanation import explanation_lines
from ha.cli.render.screen import standard_output
from ha.cli.render.terminal import print_json, progress
from ha.client import explanation
from ha.pe.io.collector import paused_collector
from ha.root import Root


@click.command(epilog=examples("ha explain web", "ha explain web --node n2"))
@click.argument("resource")
@click.option("--node", metavar="NODE", help="Show the scores and changes for this node only.")
@reading_verb
def explain(root: Root, resource: str, node: str | None, as_json: bool) -> None:
    """Explain why RESOURCE runs where it does, or not at all, and show the remedy.

    For each other node, it shows the smallest change that would move the resource there. Changes are tried on a copy
    of the CIB; the cluster is not changed.
    """
    with progress("trying changes on a copy of the CIB"), paused_collector():
        found = explanation.explain(root, resource, node)
        gc.freeze()  # the process is about to end, so collecting the trials would only delay the answer
    if as_json:
        print_json(found)
    else:
        print("\n".join(explanation_lines(found, standard_output())))
