# SPDX-License-Identifier: GPL-2.0-or-later
"""The MD5 sums of a whole XML document that Pacemaker computes. Indentation and quoting do not change them."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from hashlib import md5

from lxml import etree

from ha.cib.language.digests import xml_attribute
from ha.cib.language.values import compare_versions
from ha.cib.model.document import attributes_of

_LOCAL_ATTRIBUTES = ("crm-debug-origin", "cib-last-written", "update-origin", "update-client", "update-user")


def on_disk_sum(root: etree._Element) -> str:
    """Return the sum that Pacemaker keeps in cib.xml.sig."""
    return _md5(f" {''.join(_pieces(root, ()))}\n")


def versioned_sum(root: etree._Element) -> str:
    """Return the sum that nodes compare. From feature set 3.0.5 on, it leaves out who wrote the document and when."""
    if compare_versions(root.get("crm_feature_set", "0"), "3.0.5") < 0:
        return on_disk_sum(root)
    return _md5("".join(_pieces(root, _LOCAL_ATTRIBUTES)))


def _md5(text: str) -> str:
    return md5(text.encode(), usedforsecurity=False).hexdigest()


def _pieces(element: etree._Element, skipped: Collection[str]) -> Iterator[str]:
    if not isinstance(element.tag, str):
        yield f"<!--{element.text or ''}-->"
        return
    yield f"<{element.tag}"
    yield from (
        f' {name}="{xml_attribute(value)}"' for name, value in attributes_of(element).items() if name not in skipped
    )
    if not len(element):
        yield "/>"
        return
    yield ">"
    for child in element:
        yield from _pieces(child, skipped)
    yield f"</{element.tag}>"
