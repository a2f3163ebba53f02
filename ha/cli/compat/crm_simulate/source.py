# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB that crm_simulate reads, and where --in-place stores the outcome."""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable
from pathlib import Path

from lxml import etree

from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.version import COUNTERS
from ha.cib.schema import load_lenient
from ha.cli.compat.crm_simulate.options import PROGRAM
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib_choice import chosen_file
from ha.client.source.xml_input import read_file
from ha.pe.model.document import lxml_tree
from ha.root import Root, RootError

_UNCHECKED_SCHEMAS = r"none|pacemaker-(next|3\.\d\d+|4\.\d+)"
"""Schemas newer than that of Pacemaker 2.1.5 may allow more than our grammar does."""


def read_input(options: argparse.Namespace) -> bytes:
    """Return the CIB that the options choose. Raises SourceError."""
    if options.xml_file:
        return read_file(options.xml_file)
    from ha.client.source.cib import read_cib  # with all messages of the workers, which a file does not need

    return read_cib(_root(options), PROGRAM)


def validate(text: bytes, schema_name: str | None) -> None:
    """Raise SourceError (78) if the configuration breaks the schema that the CIB names.

    As in Pacemaker, the status is not checked, and neither is a CIB that names no schema. A CIB written by hand
    may omit its version.
    """
    if schema_name is None or re.fullmatch(_UNCHECKED_SCHEMAS, schema_name):
        return
    root = lxml_tree(text)
    etree.strip_elements(root, "status")
    etree.SubElement(root, "status")
    for counter in COUNTERS:
        root.set(counter, root.get(counter, "0"))
    try:
        breach = load_lenient().check(Document(root))
    except Refusal as refusal:
        breach = refusal
    if breach is not None:
        raise SourceError(Exit.CONFIGURATION, f"the CIB is invalid: {breach}")


def store_in_place(options: argparse.Namespace, xml: bytes, warn: Callable[[str], None]) -> None:
    """Store the outcome in --xml-file, the shadow copy or CIB_file; never in the cluster. Raises SourceError."""
    from ha.client.source.cib import open_cib  # as in read_input
    from ha.client.source.file import overwrite

    if options.xml_file:
        overwrite(Path(options.xml_file), xml)
    elif chosen_file() is None:
        warn("--in-place does not change the running cluster: use a shadow copy, --xml-file or --save-output")
    else:
        written = open_cib(_root(options), PROGRAM).write("replace", xml=xml.decode(), force=True)
        if written.outcome != "committed":
            raise SourceError(written.rc, f"cannot store the outcome: {written.reason}")


def _root(options: argparse.Namespace) -> Root:
    with SourceError.wrapping(RootError, Exit.USAGE):
        return Root.choose(options.root)
