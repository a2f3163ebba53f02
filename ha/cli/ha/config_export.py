# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config export` and `ha config schema`."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, output_option, root_option
from ha.cli.ha.failure import exit_on_error
from ha.cli.render.terminal import print_json
from ha.client.exporting import export_data
from ha.config.form.export import with_lists
from ha.config.form.json_schema import json_schema
from ha.config.form.writing import to_yaml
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
        data = export_data(root)
        if groups == "list" or (groups is None and not as_json):
            data = with_lists(data)
        if as_json:
            print_json(data)
        else:
            click.echo(to_yaml(data).encode(), nl=False)


@click.command(epilog=examples("ha config schema > cluster.schema.json"))
@output_option
def schema(as_json: bool) -> None:
    """Print the JSON Schema of the YAML form, for editors."""
    print_json(json_schema())
