# SPDX-License-Identifier: GPL-2.0-or-later
"""The context of one crm_resource command: its options and the CIB."""

from __future__ import annotations

from argparse import Namespace
from functools import cached_property

from ha.cli.render.people import echo
from ha.cli.render.result import Item
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import open_cib
from ha.pe.model.cluster import Cluster, Resource
from ha.root import Root

PROGRAM = "crm_resource"


class CommandError(ClientError):
    """The command cannot be carried out."""


class Session:
    def __init__(self, root: Root, options: Namespace) -> None:
        self.root = root
        self.options = options
        self.results: list[Item] = []
        """What a command that changes something reports in the XML output."""

    @cached_property
    def editor(self) -> Editor:
        return Editor(open_cib(self.root, PROGRAM))

    @property
    def cluster(self) -> Cluster:
        return self.editor.cluster

    def resource(self) -> Resource:
        """Return the resource that --resource names. Raises ClientError."""
        name = self._resource_name()
        return self.editor.resource(name)

    def whole_resource(self) -> Resource:
        """Return the resource that --resource names, but reject a single instance of a clone. Raises ClientError."""
        name = self._resource_name()
        return self.editor.whole_resource(name)

    def _resource_name(self) -> str:
        if not self.options.resource:
            raise CommandError(Exit.USAGE, "name the resource with --resource")
        return str(self.options.resource)

    def inform(self, line: str, *, err: bool = False) -> None:
        """Report what was done, unless --quiet is given or the line would be mixed with XML."""
        if not self.options.quiet and (err or self.options.output_as != "xml"):
            echo(line, err=err)
