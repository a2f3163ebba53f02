# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration in the YAML form, of the running cluster or of the file that CIB_file names."""

from __future__ import annotations

from typing import Any

from lxml.etree import _Element as Element

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.current import current_cib
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import masked
from ha.config.form import export
from ha.config.form.mistakes import FormError
from ha.config.form.writing import to_yaml
from ha.root import Root


def export_data(root: Root) -> dict[str, Any]:
    """Return the configuration as mappings, lists and text. Raises ClientError."""
    return _data_of(current_cib(root))


def export_yaml(root: Root, *, group_lists: bool = False) -> str:
    """Return the configuration as YAML. Applying it changes nothing. Raises ClientError.

    With `group_lists`, each group is a list, as in `ha config export`.
    """
    return _yaml_of(current_cib(root), group_lists)


def masked_yaml(root: Root, cib: Element, *, group_lists: bool = False) -> str:
    """Return the configuration of a <cib> as YAML, with masks for its secrets. Raises ClientError."""
    return _yaml_of(masked(cib, declared_secrets(root, cib)), group_lists)


def _yaml_of(cib: Element, group_lists: bool) -> str:
    data = _data_of(cib)
    return to_yaml(export.with_lists(data) if group_lists else data)


def _data_of(cib: Element) -> dict[str, Any]:
    with ClientError.wrapping(FormError, Exit.CONFIGURATION):
        return export.export_data(cib)
