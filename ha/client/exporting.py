# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration in the YAML form, of the running cluster or of the file that CIB_file names."""

from __future__ import annotations

from typing import Any

from lxml.etree import _Element as Element

from ha.client.changes import current_cib
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.masked_cib import masked
from ha.config.form import export
from ha.config.form.mistakes import FormError
from ha.config.form.writing import to_yaml
from ha.root import Root


def export_data(root: Root) -> dict[str, Any]:
    """Return the configuration as mappings, lists and text. Raises ClientError."""
    return _data_of(current_cib(root))


def export_yaml(root: Root) -> str:
    """Return the configuration as YAML. Applying it changes nothing. Raises ClientError."""
    return to_yaml(export_data(root))


def masked_yaml(cib: Element) -> str:
    """Return the configuration of a <cib> as YAML, with masks for its secrets. Raises ClientError."""
    return to_yaml(_data_of(masked(cib)))


def _data_of(cib: Element) -> dict[str, Any]:
    try:
        return export.export_data(cib)
    except FormError as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error
