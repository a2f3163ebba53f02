# SPDX-License-Identifier: GPL-2.0-or-later
"""What a user may see of a CIB: whether that is all of it, and the marked CIB of `cibadmin --show-access`."""

from __future__ import annotations

import os
from collections.abc import Iterator

from lxml import etree

from ha.cib.io.users import named_user, whole_cib_readers
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.acl import Permissions, User, acls_apply_to
from ha.cib.model.document import attributes_of
from ha.client.source.cib_choice import chosen_file
from ha.ipc import restrictions
from ha.ipc.accounts import groups_of, name_of
from ha.root import Root

_ACCESS = {"write": "writable", "read": "readable", "deny": "denied", "": "denied"}
_COLOURS = {"writable": 32, "readable": 34, "denied": 31}
_BANNERS = {"writable": "WRITABLE", "readable": "READABLE", "denied": "~DENIED~"}
_NAMESPACE = "http://clusterlabs.org/ns/pacemaker/access/"


def sees_whole_cib(root: Root, cib: etree._Element) -> bool:
    """Return True if ACLs hide nothing from this process. `cib` is the <cib> element as the process has read it."""
    is_file = chosen_file() is not None
    if is_file or _runs_the_node(root):
        user = named_user(os.environ.get("CIB_user", ""))
    else:
        name = name_of(os.geteuid())
        user = User(name, groups_of(name, os.getegid()))
    if user.privileged:
        return True
    if not cib.attrib:  # a hidden element has lost its attributes
        return False
    # The ACLs may hide the option that enables them.
    is_hidden = cib.find("configuration/crm_config") is None if is_file else restrictions.load(root) is not None
    is_enabled = acls_apply_to(cib, user) or is_hidden
    return not is_enabled or whole_cib_readers(cib).include(user.name, user.groups)


def _runs_the_node(root: Root) -> bool:
    """Return True for root and for the user of the node's workers, which is normally hacluster."""
    try:
        return os.geteuid() in (0, root.run_dir.stat().st_uid)
    except OSError:
        return os.geteuid() == 0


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
