# SPDX-License-Identifier: GPL-2.0-or-later
"""`cibadmin --show-access`: a CIB marked with what one user may read and write."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.language.xml_text import quoteattr
from ha.cib.model.acl import Permissions, User, acls_apply_to
from ha.cib.model.document import attributes_of

_ACCESS = {"write": "writable", "read": "readable", "deny": "denied", "": "denied"}
_COLOURS = {"writable": 32, "readable": 34, "denied": 31}
_BANNERS = {"writable": "WRITABLE", "readable": "READABLE", "denied": "~DENIED~"}
_NAMESPACE = "http://clusterlabs.org/ns/pacemaker/access/"


def marked_lines(cib: etree._Element, shown: etree._Element, user: User, form: str) -> list[str]:
    """Return `shown`, a part of `cib`, one tag a line. `form` is color, text or namespace.

    Colours mark every line. The other forms mark only the elements whose access differs from their parent's.
    """
    permissions = Permissions(cib, user) if acls_apply_to(cib, user) else None
    access = {each: _ACCESS[permissions.right_on(each)] if permissions else "writable" for each in shown.iter()}

    def lines(element: etree._Element, indent: str, inherited: str) -> Iterator[str]:
        own, tag = access[element], str(element.tag)
        attributes = attributes_of(element)
        if own != inherited and form == "text":
            yield f"{indent}vvv---[ {_BANNERS[own]} ]---vvv"
        if own != inherited and form == "namespace":
            tag = f"pcmk-access-{own}:{tag}"
        if element is shown and form == "namespace":
            attributes |= {f"xmlns:pcmk-access-{each}": _NAMESPACE + each for each in dict.fromkeys(access.values())}
        before, after = (f"{indent}\x1b[{_COLOURS[own]}m", "\x1b[0m") if form == "color" else (indent, "")
        opening = tag + "".join(f" {name}={quoteattr(value)}" for name, value in attributes.items())
        children = list(element.iterchildren(etree.Element))
        yield f"{before}<{opening}{'' if children else '/'}>{after}"
        for child in children:
            yield from lines(child, f"{indent}  ", own)
        if children:
            yield f"{before}</{tag}>{after}"

    return list(lines(shown, "", ""))
