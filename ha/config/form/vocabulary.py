# SPDX-License-Identifier: GPL-2.0-or-later
"""The sections of the file, and the CIB sections that they stand for."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ha.cib.language.values import exact_milliseconds
from ha.config.form.alerts import ALERT
from ha.config.form.attribute_sets import UTILIZATION, Sets
from ha.config.form.constraints import CONSTRAINTS
from ha.config.form.drafts import Item
from ha.config.form.fields import (
    Attribute,
    Children,
    CommaList,
    Element,
    Id,
    Kind,
    Named,
    Tagged,
    attributes,
    names,
)
from ha.config.form.mistakes import Place, quoted
from ha.config.form.remote_nodes import Connection

SECTIONS = ("options", "defaults", "nodes", "fencing", "resources", "constraints", "tags", "alerts", "acls", "expect")
EXPECT_KEYS = ("lose", "running", "within")


def _has_own_id(node: Element) -> bool:
    return node.get("id") != node.get("uname")


_NODE = Kind(
    "node", Id(_has_own_id), *attributes("type description score"), Sets("attributes", "instance_attributes"),
    UTILIZATION, Connection(), id_words=["@uname"], is_ordered=False,
)  # fmt: skip
_LEVEL = Kind(
    "fencing-level", Id(), *attributes("target target-pattern target-attribute target-value index"),
    CommaList("devices"), needs=["target|target-pattern|target-attribute", "index", "devices"],
    id_words=["fl", "@target", "@target-attribute", "@target-value", "@index"],
)  # fmt: skip
_TAG = Kind("tag", names("resources", "obj_ref"), needs=["resources"], short="resources")

_PERMISSION = Kind(
    "acl_permission", Id(), *attributes("kind xpath reference object-type attribute description"),
    needs=["kind"], id_words=["@kind"],
)  # fmt: skip
_OLD_RULES = Tagged("legacy-rules", {
    tag: Kind(tag, Id(), *attributes("xpath tag ref attribute"), id_words=[tag]) for tag in ("read", "write", "deny")
})  # fmt: skip
_ACLS = Kind(
    "acls",
    Named("roles", Kind("acl_role", Attribute("description"), Children("permissions", _PERMISSION), _OLD_RULES)),
    Named("users", Kind("acl_target", Attribute("name"), names("roles", "role"), short="roles")),
    Named("groups", Kind("acl_group", Attribute("name"), names("roles", "role"), short="roles")),
    Named("legacy-users", Kind("acl_user", names("roles", "role_ref"), _OLD_RULES)),
)


class Part(Struct, frozen=True):
    """A section of the CIB, other than <resources>."""

    section: str
    """The section of the file that sets it."""
    kind: Kind
    is_nested: bool = False
    """The keys of `kind` stand inside that section. Otherwise its only key is the section itself."""


PARTS = (
    Part("options", Kind("crm_config", Sets("options", "cluster_property_set"))),
    Part("defaults", Kind("rsc_defaults", Sets("resource", "meta_attributes", "rsc-defaults")), is_nested=True),
    Part("defaults", Kind("op_defaults", Sets("operation", "meta_attributes", "op-defaults")), is_nested=True),
    Part("nodes", Kind("nodes", Named("nodes", _NODE, by="uname", with_nulls=True))),
    Part("fencing", Kind("fencing-topology", Children("levels", _LEVEL)), is_nested=True),
    Part("constraints", Kind("constraints", CONSTRAINTS)),
    Part("tags", Kind("tags", Named("tags", _TAG))),
    Part("alerts", Kind("alerts", Named("alerts", ALERT))),
    Part("acls", _ACLS, is_nested=True),
)
NESTED_KEYS: Mapping[str, tuple[str, ...]] = {
    "defaults": ("resource", "operation"),
    "fencing": ("devices", "levels"),
    "acls": tuple(_ACLS.keys),
}


class Expectation(Struct, frozen=True):
    """An `expect` line: after the loss of `lose`, the resources `running` run, at the latest after `within_ms`."""

    lose: tuple[str, ...]
    running: tuple[str, ...]
    within_ms: int | None
    place: Place


def read_expectation(item: Item) -> Expectation:
    count = item.mistake_count
    entries = item.entries(EXPECT_KEYS)
    lose, running = (
        tuple(each.text() for each in entries[key].items()) if key in entries else () for key in EXPECT_KEYS[:2]
    )
    within = entries["within"].text() if "within" in entries and not entries["within"].is_absent else None
    within_ms = None if within is None else exact_milliseconds(within)
    if item.mistake_count == count:
        if not lose:
            item.complain("missing key 'lose'")
        if within is not None and (within_ms is None or within_ms < 0):
            entries["within"].complain(f"invalid duration {quoted(within)}: expected a time such as 90s or 2min")
    return Expectation(lose, running, within_ms, item.place)
