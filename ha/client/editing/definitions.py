# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds definitions to the configuration through the YAML form, so that they get the same ids and default monitors."""

from __future__ import annotations

from collections.abc import Mapping

from lxml.etree import _Element as Element

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.agents import Catalog
from ha.config.form.merging import add
from ha.config.form.mistakes import FormError
from ha.config.form.tree import form_of


def with_added(cib: Element, data: Mapping[str, object], catalog: Catalog) -> Element:
    """Return a new <configuration> with what `data`, a part of the YAML form, defines. Raises ClientError (78)."""
    with ClientError.wrapping(FormError, Exit.CONFIGURATION):
        return add(form_of(dict(data)), cib, catalog).configuration


def require_unused(cib: Element, name: str) -> None:
    """Raise ClientError (108) if an element of the configuration has this id."""
    for element in cib.iterfind("configuration//*[@id]"):
        if element.get("id") == name and element.tag not in ("node", "acl_target", "resource_ref", "obj_ref"):
            raise ClientError(Exit.EXISTS, f"the name {name!r} is already used by a {element.tag}")
