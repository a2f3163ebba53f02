# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config export` and `ha config schema`."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, output_option, root_option
from ha.cli.ha.failure import exit_on_error
from ha.cli.render.terminal import print_json
from ha.client.exporting import export_data, export_yaml
from ha.config.form.export import with_lists
from ha.config.form.json_schema import json_schema
from ha.root import Root


@click.command(epilog=examples("ha config export > cluster.yaml", "CIB_file=cib.xml ha config export"))
@root_option
@output_option
@click.option(
    "--groups", type=click.Choice(["list", "mapping"]),
    help="The form of a group's members. The default is a list in YAML, and a mapping in JSON.",
)  # fmt: skip
def export(root: Root, as_json: bool, groups: str | None) -> None:
    """Print the configuration as YAML.

    Applying the export changes nothing. Secrets appear as lrm://, which keeps their stored values.
    """
    with exit_on_error("ha config export"):
        if as_json:
            data = export_data(root)
            print_json(with_lists(data) if groups == "list" else data)
        else:
            click.echo(export_yaml(root, group_lists=groups != "mapping").encode(), nl=False)


@click.command(epilog=examples("ha config schema > cluster.schema.json"))
@output_option
def schema(as_json: bool) -> None:
    """Print the JSON Schema of the YAML form, for editors."""
    print_json(json_schema())
