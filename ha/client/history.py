# SPDX-License-Identifier: GPL-2.0-or-later
"""Earlier configurations: list them, compare them, and plan the return to one.

A configuration's number is the CIB's epoch, so it never changes and is the same on every node. All functions work on
the running cluster, or on the file that CIB_file names, and raise ClientError.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.io import history as files
from ha.cib.language.drbd_bans import DRBD_BAN_PREFIX, drbd_bans_in
from ha.cib.language.node_names import node_key
from ha.cib.language.options import ClusterOptions
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.replication_state import carry_over, keep_records
from ha.cib.model.version import version_of
from ha.client import changes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.current import cib_to_change
from ha.client.plan.differences import differences
from ha.client.plan.model import Difference, Plan
from ha.client.source.cib_choice import chosen_file
from ha.client.source.xml_input import read_file
from ha.config.form.preserved import is_record
from ha.root import Root

_KEPT_OPTIONS = (
    *ClusterOptions.cluster_name.names, *ClusterOptions.have_watchdog.names, *ClusterOptions.maintenance_mode.names,
)  # fmt: skip
_KEPT_NODE_ATTRIBUTES = ("standby", "maintenance")
_HEAD_BYTES = 8192
_CIB_TAG = re.compile(rb"<cib\s[^>]*?(?=/?>)")
_NUMBER = re.compile(r"(?:(\d{1,20})\.)?(\d{1,20})", re.ASCII)

Number = tuple[int, int]
"""admin_epoch and epoch."""


class Revision(msgspec.Struct, frozen=True, kw_only=True):
    """One stored configuration. Text that is not known is empty."""

    number: int
    admin_epoch: int
    current: bool
    time: str
    """ISO 8601, in UTC."""
    user: str
    program: str
    node: str
    differences: tuple[Difference, ...] | None
    """The changes since the previous stored configuration, or None for the oldest."""

    @property
    def name(self) -> str:
        """Return the identifier that `diff` and `plan_restore` accept for this configuration."""
        return f"{self.admin_epoch}.{self.number}" if self.admin_epoch else str(self.number)


def revisions(root: Root, limit: int | None = None) -> list[Revision]:
    """Return the stored configurations that differ from their predecessors, newest first."""
    found: list[Revision] = []
    cibs = newest_first(root)
    newer: Element | None = next(cibs)
    while newer is not None and (limit is None or len(found) < limit):
        older = next(cibs, None)
        changed = None if older is None else differences(older, newer, root)
        if changed != ():
            found.append(_revision(newer, changed, current=not found))
        newer = older
    return found


def diff(root: Root, old: str, new: str | None = None) -> tuple[Difference, ...]:
    """Return what turns configuration `old` into `new`, or into the current one."""
    current = changes.current_cib(root)
    return differences(_find(root, current, old), current if new is None else _find(root, current, new), root)


def plan_restore(root: Root, number: str) -> Plan:
    """Plan the return to a stored configuration.

    The list of nodes, standby, maintenance, accepted warnings and the options that the cluster itself writes stay as
    they are now. So do the records of where the latest data is: those of databases, and DRBD's bans.
    """
    current = cib_to_change(root)
    earlier = copy.deepcopy(_section(_find(root, current, number), "configuration"))

    def restore(cib: Element) -> None:
        present = _section(cib, "configuration")
        options = _section(earlier, "crm_config")
        carry_over(_section(present, "crm_config"), options, "cluster_property_set", _is_kept_option)
        _restore_nodes(_section(present, "nodes"), _section(earlier, "nodes"))
        keep_records(present, earlier)
        _keep_drbd_bans(cib, earlier)
        cib.replace(present, earlier)

    return changes.plan_edit(root, restore, cib=current)


def _is_kept_option(name: str | None) -> bool:
    return name in _KEPT_OPTIONS or is_record(name)


def _is_kept_node_attribute(name: str | None) -> bool:
    return name in _KEPT_NODE_ATTRIBUTES


def _keep_drbd_bans(cib: Element, earlier: Element) -> None:
    """Give the <configuration> `earlier` the present bans of DRBD, for the resources that it has."""
    constraints, ids = _section(earlier, "constraints"), {each.get("id") for each in earlier.iterfind("resources//*")}
    constraints[:] = [each for each in constraints if not each.get("id", "").startswith(DRBD_BAN_PREFIX)]
    present = list(cib.iterfind("configuration/constraints/*"))
    for ban in (each for each in drbd_bans_in(cib) if each.get("rsc") in ids):
        constraints.insert(present.index(ban), copy.deepcopy(ban))


def _restore_nodes(present: Element, earlier: Element) -> None:
    """Make `earlier` list the present nodes, with their earlier attributes where it has them."""
    known = {node.get("id"): node for node in earlier.iterchildren("node")}
    nodes = []
    for node in present:
        restored = known.get(node.get("id"))
        if restored is None or restored.get("uname") != node.get("uname"):
            restored = copy.deepcopy(node)
        else:
            carry_over(node, restored, "instance_attributes", _is_kept_node_attribute)
        nodes.append(restored)
    names = {node_key(node.get("uname", "")) for node in present}
    remote = earlier.findall("node[@type='remote']")  # these come back with their connection resources
    earlier[:] = [*nodes, *(node for node in remote if node_key(node.get("uname", "")) not in names)]


def _section(parent: Element, tag: str) -> Element:
    found = parent.find(tag)
    return etree.SubElement(parent, tag) if found is None else found


def _revision(cib: Element, changed: tuple[Difference, ...] | None, *, current: bool) -> Revision:
    admin_epoch, epoch = _number(cib)
    try:
        written = datetime.strptime(cib.get("cib-last-written", ""), "%a %b %d %H:%M:%S %Y").replace(tzinfo=UTC)
    except ValueError:
        written = None
    return Revision(
        number=epoch, admin_epoch=admin_epoch, current=current, time=written.isoformat() if written else "",
        user=cib.get("update-user", ""), program=cib.get("update-client", ""), node=cib.get("update-origin", ""),
        differences=changed,
    )  # fmt: skip


def _number(cib: Element) -> Number:
    version = version_of(cib)
    return version.admin_epoch, version.epoch


def newest_first(root: Root) -> Iterator[Element]:
    """Yield the current <cib>, and then the stored ones that are intact."""
    current = changes.current_cib(root)
    yield current
    for _, paths in sorted(_stored(root, _number(current)).items(), reverse=True):
        if (cib := _first_intact(paths)) is not None:
            yield cib


def _find(root: Root, current: Element, name: str) -> Element:
    match = _NUMBER.fullmatch(name)
    if match is None:
        raise ClientError(Exit.USAGE, f"invalid number {name!r}: expected one that 'ha config history' lists")
    stored = _stored(root, _number(current))
    for number in (_number(current), *sorted(stored, reverse=True)):
        if number[1] == int(match[2]) and (match[1] is None or number[0] == int(match[1])):
            cib = _first_intact(stored[number]) if number in stored else current
            if cib is None:
                raise ClientError(Exit.DATA_ERROR, f"configuration {name} is damaged: {stored[number][0]}")
            return cib
    raise ClientError(Exit.NO_SUCH_OBJECT, f"configuration {name} is not stored; 'ha config history' lists them")


def _stored(root: Root, current: Number) -> dict[Number, list[Path]]:
    """Return the files of the configurations before `current`: the history's, then the CIB's backups."""
    file = chosen_file()
    folders = [] if file is None else [changes.history_folder(file)]
    backups: list[Path] = []
    cib_dir = root.cib_dir if file is None else file.parent
    try:
        if file is None or file.name == "cib.xml":
            folders.append(cib_dir / files.FOLDER)
            backups = [path for path in sorted(cib_dir.iterdir()) if path.match("cib-*.raw") or path.name == "cib.xml"]
        numbered = [entry for folder in folders for entry in files.stored(folder).items()]
        numbered += [(number, path) for path in backups if (number := _number_in(path)) is not None]
    except OSError as error:
        code = Exit.NO_PRIVILEGE if isinstance(error, PermissionError) else Exit.IO_ERROR
        raise ClientError(code, f"cannot read the history: {error.filename}: {error.strerror}") from error
    found: dict[Number, list[Path]] = {}
    for number, path in numbered:
        if number < current:
            found.setdefault(number, []).append(path)
    return found


def _number_in(backup: Path) -> Number | None:
    """Return the number in a backup's start tag, or None if the file is damaged or has just been rotated out."""
    try:
        with backup.open("rb") as stream:
            tag = _CIB_TAG.search(stream.read(_HEAD_BYTES))
        return None if tag is None else _number(parse(tag[0] + b"/>"))
    except (FileNotFoundError, Refusal):
        return None


def _first_intact(paths: list[Path]) -> Element | None:
    for path in paths:
        try:
            cib = parse(read_file(path))
        except (ClientError, Refusal):
            continue  # cut short by a power loss; another copy may be whole
        if cib.tag == "cib":
            return cib
    return None
