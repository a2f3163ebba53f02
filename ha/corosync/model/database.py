# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns the sections of corosync.conf into the keys of corosync's database, cmap, and notes what corosync refuses.

A key's name joins those of its sections with dots, as in `totem.token`. Nodes are numbered by their position, links by
`linknumber`, and logging subsystems are named by `subsys`. A second nodelist section numbers from 0 again, and so
overwrites the first.

Sources: corosync.conf(5), cmap_keys(7), and the behaviour of corosync 3.1.7 to 3.1.10.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.corosync.model import values
from ha.corosync.model.conf import NAME, Section, Setting, with_comment_rule
from ha.corosync.model.host import Host

MIN_KEY_LENGTH = 3
_NODE, _LINK, _MEMBER = "nodelist.node", "totem.interface", "totem.interface.member"
_SUBSYSTEM, _DAEMON = "logging.logger_subsys", "logging.logging_daemon"
_LINK_TEXTS = ("bindnetaddr", "mcastaddr", "broadcast", "knet_transport")
_ACCOUNTS = {"uid": "user", "gid": "group"}


class Database:
    def __init__(self, root: Section, host: Host) -> None:
        self.keys: dict[str, Setting] = {}
        """An invalid value is kept as it is written."""
        self.problems: list[tuple[int, str]] = []
        """The line and the text of each mistake."""
        self._host = host
        self._position = 0
        self._read_items(root, "")

    def _read_items(self, section: Section, prefix: str) -> None:
        for name, item in section.items:
            if isinstance(item, Section):
                self._read_section(item, prefix + name)
            else:
                self._read_setting(prefix, name, item)

    def _read_section(self, section: Section, path: str) -> None:
        if path == "nodelist":
            self._position = 0
        if path == _NODE:
            self._read_node(section)
        elif path == _LINK:
            self._read_link(section)
        elif path in (_SUBSYSTEM, _DAEMON):
            self._read_logger(section, path)
        elif path == "uidgid":
            self.problems += _account_problems(self._flat(section), self._host)
        else:
            self._read_items(section, f"{path}.")

    def _read_setting(self, prefix: str, name: str, setting: Setting) -> None:
        """Store a setting. corosync checks only those that stand directly in their section, not `totem.token: 1`."""
        key = prefix + name
        if "." not in name:
            self._store(key, self._checked(key, setting))
        elif values.is_number_key(key):
            self.keys.pop(key, None)
        else:
            self._store(key, setting)

    def _read_node(self, section: Section) -> None:
        for name, item in section.items:
            prefix = f"{_NODE}.{self._position}."
            if isinstance(item, Setting):
                self._store(prefix + name, self._checked(f"{_NODE}.{name}", item))
            elif self._knows_subsections():
                self._read_items(item, f"{prefix}{name}.")
            else:
                self._read_node(item)  # its keys are the node's, and its end begins the next node
        self._position += 1

    def _read_link(self, section: Section) -> None:
        own: dict[str, Setting] = {}
        members: list[Setting] = []
        for name, item in section.items:
            key = f"{_LINK}.{name}"
            if isinstance(item, Section) and key == _MEMBER:
                members += self._members(item)
            elif isinstance(item, Section):
                self._read_items(item, f"{key}.")
            elif name in _LINK_TEXTS or key in values.NUMBERS:
                own[name] = self._checked(key, item)
            else:
                self._store(key, item)
        link = own.pop("linknumber").value if "linknumber" in own else "0"
        own |= {f"member.{number}": member for number, member in enumerate(reversed(members))}
        for name, setting in own.items():
            self._store(f"{_LINK}.{link if link.isdecimal() else 0}.{name}", setting)

    def _members(self, section: Section) -> Iterator[Setting]:
        for name, setting in self._flat(section):
            if name == "memberaddr":
                yield setting
            else:
                self.problems.append((setting.line, f"invalid key {name!r} in member: expected memberaddr"))

    def _read_logger(self, section: Section, path: str) -> None:
        if section.sections and not self._knows_subsections():
            self._refuse_subsections(section)
        required = "subsys" if path == _SUBSYSTEM else "name"
        if required not in section.settings:
            self.problems.append((section.line, f"section {section.name} has no `{required}`"))
            return
        daemon = "corosync" if path == _SUBSYSTEM else section.get("name")
        parts = [section.get("subsys")] if "subsys" in section.settings else []
        parts = [_DAEMON, daemon, *parts] if daemon != "corosync" else [_SUBSYSTEM, *parts] if parts else ["logging"]
        prefix = ".".join(parts)
        if not NAME.fullmatch(prefix):
            key = "subsys" if NAME.fullmatch(daemon or "-") else "name"
            self.problems.append((section.line_of(key), values.invalid(key, section.get(key), "a single word")))
            return
        for name, item in reversed(section.items):  # here the first setting of a key wins
            if isinstance(item, Setting):
                self._store(f"{prefix}.{name}", item)

    def _flat(self, section: Section) -> Iterator[tuple[str, Setting]]:
        """Yield the settings of a section that should have no subsections, and theirs where corosync takes them."""
        if section.sections and self._knows_subsections():
            self._refuse_subsections(section)
        for name, item in section.items:
            yield from self._flat(item) if isinstance(item, Section) else [(name, item)]

    def _refuse_subsections(self, section: Section) -> None:
        self.problems += [(each.line, f"section {section.name} cannot contain a section") for each in section.sections]

    def _knows_subsections(self) -> bool:
        """Return True if corosync tells a section from the sections in it. Older releases mix them up."""
        return self._host.release() >= (3, 1, 10)

    def _checked(self, key: str, setting: Setting) -> Setting:
        try:
            return Setting(values.checked(key, setting.value, self._host), setting.line)
        except ValueError as error:
            self.problems.append((setting.line, str(error)))
            return setting

    def _store(self, key: str, setting: Setting) -> None:
        if len(key) < MIN_KEY_LENGTH or not NAME.fullmatch(key):
            problem = f"invalid key {key!r}: expected {MIN_KEY_LENGTH} or more letters, digits or any of _ - . /"
            self.problems.append((setting.line, with_comment_rule(problem, key)))
        elif key.endswith(".") and self._host.release() >= (3, 1, 10):
            self.problems.append((setting.line, "a value without a key"))
        else:
            self.keys[key] = setting


def uidgid_problems(root: Section, host: Host) -> Iterator[tuple[int, str]]:
    """Yield the line and the text of each mistake in a file of uidgid.d."""
    for name, item in root.items:
        if isinstance(item, Section) and name == "uidgid" and not item.sections:
            yield from _account_problems(((k, each) for k, each in item.items if isinstance(each, Setting)), host)
        elif isinstance(item, Setting) and name.startswith("uidgid."):
            yield from _account_problems(iter([(name.removeprefix("uidgid."), item)]), host)
        else:
            yield item.line, "expected only uidgid sections with the keys uid and gid"


def _account_problems(settings: Iterator[tuple[str, Setting]], host: Host) -> Iterator[tuple[int, str]]:
    for key, setting in settings:
        if key not in _ACCOUNTS:
            yield setting.line, f"invalid key {key!r} in uidgid: expected uid or gid"
        elif not values.is_number(setting.value, range(2**32 - 1)) and not host.has_account(key, setting.value):
            yield setting.line, values.invalid(key, setting.value, f"a number, or the name of a {_ACCOUNTS[key]}")
