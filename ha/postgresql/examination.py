# SPDX-License-Identifier: GPL-2.0-or-later
"""What the set-up cannot carry over from an existing database, as pure functions.

The source is the server whose data is copied. A refusal is for a set-up that cannot result in a working cluster.
Everything else is a warning. The resource drill repeats the comparisons of software and of access, with the primary as
the source.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import takewhile
from pathlib import PurePath
from typing import NamedTuple

from msgspec import Struct

from ha.postgresql.health import is_address, listens_everywhere
from ha.postgresql.needs import Access, Lacks, Needs
from ha.postgresql.settings import TRUE

AGENT_SETTINGS = ("primary_conninfo", "synchronous_standby_names")
"""The agent cannot control the replication while postgresql.auto.conf has one of these."""
SHARED_SETTINGS = (
    "wal_level", "archive_mode", "archive_command", "archive_library", "shared_preload_libraries", "max_connections",
    "max_worker_processes", "max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction",
    "max_replication_slots",
)  # fmt: skip
"""The settings whose difference shows only after a failover."""
SETTINGS = (*SHARED_SETTINGS, "port", "hba_file", "full_page_writes", "fsync", "synchronous_commit")
OWN_FILES = ("00-heartbeat.conf", "zz-heartbeat-role.conf")
AUTO_FILE = "postgresql.auto.conf"
SENDERS_OF_A_COPY = 2
MOST_NAMES = 20


class Finding(NamedTuple):
    text: str
    remedy: str = ""
    is_refusal: bool = False
    topic: str = ""
    """For what the drill repeats: one word that tells it from the other findings about its node."""
    items: Sequence[str] = ()
    """What it lists."""


class Node(Struct, frozen=True):
    """A node's installation of PostgreSQL."""

    name: str
    config: str
    data: str
    version: str
    c_library: str
    """Its version decides the order of text."""
    port: str
    """The port in postgresql.conf itself, at which the agent also looks for the other nodes' servers."""
    settings: dict[str, str]
    """The values of SETTINGS at the next start."""
    access_rules: list[str]
    free_bytes: int
    """The free space beside the data's folder."""
    is_mount_point: bool = False
    access: Access | None = None
    """Release 0.5.0 sends and reads only `access_rules`."""


class Line(Struct, frozen=True, array_like=True):
    """The last line of the configuration files that has a setting."""

    value: str
    file: str


class Database(Struct, frozen=True):
    name: str
    locales: list[str] = []
    extensions: list[str] = []
    unlogged: list[str] = []
    """The qualified names of its unlogged tables and sequences, quoted where SQL needs that."""
    unlogged_bytes: int = 0
    error: str = ""
    """Why it could not be examined."""
    libraries: list[str] = []
    """Those of its functions in C, and those that its sessions preload by ALTER ROLE or ALTER DATABASE."""
    collation_locales: list[str] = []
    """The locales of the collations that it uses."""


class Source(Struct, frozen=True):
    node: Node
    size_bytes: int
    """Without tablespaces."""
    lines: dict[str, Line] = {}
    databases: list[Database] = []
    tablespaces: list[str] = []
    """Their folders."""
    slots: list[str] = []
    subscriptions: list[str] = []
    prepared_transactions: list[str] = []
    wal_folder: str = ""
    """The target of pg_wal, if that is a link."""
    other_links: list[str] = []

    @property
    def libraries(self) -> list[str]:
        return library_names(self.node.settings["shared_preload_libraries"])

    @property
    def needs(self) -> Needs:
        return needs_of(self.libraries, self.databases)

    @property
    def has_room_for_dump(self) -> bool:
        """A dump can be twice as large as its tables, as with bytea."""
        return 2 * sum(each.unlogged_bytes for each in self.databases) <= self.node.free_bytes

    def is_copied(self, setting: str) -> bool:
        """Return True if the replicas get the setting with the data."""
        return setting in self.lines and PurePath(self.lines[setting].file).name == AUTO_FILE


def library_names(setting: str) -> list[str]:
    names = (name.strip().strip('"') for name in setting.split(","))
    return [name for name in names if name]


def needs_of(preloaded: list[str], databases: Sequence[Database]) -> Needs:
    def users(names_in: Callable[[Database], list[str]]) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for database in databases:
            for name in dict.fromkeys(names_in(database)):
                found.setdefault(name, []).append(database.name)
        # The list of a server with thousands of databases must fit into a message. The agent logs in to postgres.
        return {name: sorted(each, key=lambda x: x != "postgres")[:MOST_NAMES] for name, each in sorted(found.items())}

    return Needs(
        preloaded,
        libraries=users(lambda each: each.libraries),
        extensions=users(lambda each: each.extensions),
        locales=users(lambda each: each.locales),
        collation_locales=users(lambda each: each.collation_locales),
    )


def examine_source(source: Source, missing_libraries: list[str], replicas: int) -> list[Finding]:
    findings = [*_own_settings(source.node), *_replication(source, replicas), *_lines(source), *_contents(source)]
    if missing_libraries:
        text = f"shared_preload_libraries has {_names(missing_libraries)}, without which the server cannot start again"
        findings.append(Finding(text, "install that, or remove it from the setting", is_refusal=True))
    return findings


def examine_replica(source: Source, node: Node, lacks: Lacks) -> list[Finding]:
    """Return what keeps a node from replacing the source."""
    copied = {name: value for name, value in source.node.settings.items() if source.is_copied(name)}
    settings = node.settings | copied
    findings = [*_differences(source, node, settings), *_lacking(source, node, lacks)]
    if node.is_mount_point:
        text = f"{node.data} is a mount point, so it cannot be renamed"
        findings.append(Finding(text, "use a folder below it", is_refusal=True))
    # A file system may compress, so this is no proof.
    if node.free_bytes < source.size_bytes:
        sizes = f"{_megabytes(source.size_bytes)}, and only {_megabytes(node.free_bytes)} are free"
        findings.append(Finding(f"the copy needs about {sizes} beside {node.data}", "make room there"))
    return findings


def _own_settings(node: Node) -> Iterator[Finding]:
    settings = node.settings
    if settings["port"] != node.port:
        text = f"the port {settings['port']} is not that of postgresql.conf, where the agent reads it"
        yield Finding(text, "set it only there", is_refusal=True)
    if settings["hba_file"] != f"{node.config}/pg_hba.conf":
        text = f"the set-up admits ha_replication in {node.config}/pg_hba.conf, but hba_file is {settings['hba_file']}"
        yield Finding(text, "admit it there too, on every node")
    if settings["full_page_writes"] == "off":
        yield Finding("full_page_writes is off, so a crashed primary cannot be rewound", "set it to on")
    for name in ("fsync", "synchronous_commit"):
        if settings[name] not in ("on", "remote_apply"):
            yield Finding(f"{name} is {settings[name]}, which the agent overrides with on, so commits will be slower")
    if node.is_mount_point:
        text = f"{node.data} is a mount point, so this node cannot get a new copy of the data later"
        yield Finding(text, "use a folder below it")


def _replication(source: Source, replicas: int) -> Iterator[Finding]:
    settings = source.node.settings
    if settings["wal_level"] == "minimal":
        yield Finding("wal_level is minimal, which allows no replica", "set it to replica", is_refusal=True)
    # Each replica streams through one sender, and each node's agent may ask through another.
    senders, needed = int(settings["max_wal_senders"]), 2 * replicas + 1
    if senders < needed:
        text = f"max_wal_senders is {senders}, but the replicas and the agents need up to {needed}"
        yield Finding(text, f"set it to {max(needed, 10)} on every node", is_refusal=senders < SENDERS_OF_A_COPY)


def _lines(source: Source) -> Iterator[Finding]:
    """Find the lines in the configuration files that are harmless only on a single server."""
    config, everywhere = PurePath(source.node.config), "remove it there, on every node that has it"
    for name, line in source.lines.items():
        file, where = PurePath(line.file), f"{name} is set in {line.file}"
        is_read_late = source.is_copied(name) or file.parent == config / "conf.d"
        if file.name in OWN_FILES:
            continue
        if name in AGENT_SETTINGS and source.is_copied(name):
            yield Finding(f"{where}, where the set-up turns it into a comment, because the agent must control it")
        elif name in AGENT_SETTINGS and is_read_late and file.name > OWN_FILES[-1]:
            yield Finding(f"{where}, which overrides the agent, so this server will not be promoted", everywhere)
        elif name in AGENT_SETTINGS and line.value:
            yield Finding(f"{where}, but the agent will set it for the cluster's own servers")
        elif name.startswith("recovery_target") and line.value:
            yield Finding(f"{where}, as after a restore; the agent overrides it")
        elif name == "recovery_min_apply_delay" and line.value != "0":
            yield Finding(f"{where}, which delays every failover", everywhere)
        elif name == "primary_slot_name" and line.value:
            yield Finding(f"{where}, so a replica cannot follow a primary that lacks this slot", everywhere)
        elif name == "listen_addresses" and is_read_late and not listens_everywhere(line.value):
            text = f"{where}, so the other nodes and the floating address may not reach the server"
            yield Finding(text, everywhere, is_refusal=source.is_copied(name) and _fits_one_node(line.value))
        elif name == "wal_log_hints" and is_read_late and line.value.lower() not in TRUE:
            yield Finding(f"{where}, so a crashed primary cannot be rewound without data checksums", everywhere)
        elif name == "restart_after_crash" and is_read_late and line.value.lower() in TRUE:
            yield Finding(f"{where}, so a crash of the primary may not lead to a failover", everywhere)


def _fits_one_node(listen_addresses: str) -> bool:
    """A host name may stand for another address on each node, but a single IP address cannot."""
    listed = {each.strip() for each in listen_addresses.split(",")} - {"localhost", "127.0.0.1", "::1"}
    return len(listed) <= 1 and all(map(is_address, listed))


def _contents(source: Source) -> Iterator[Finding]:
    kept = "the set-up saves a dump of the rows" if source.has_room_for_dump else "the disk has no room for a dump"
    for each in source.databases:
        if each.error:
            yield Finding(f"the database {each.name} may have unlogged tables, and cannot be examined: {each.error}")
        if each.unlogged:
            yield Finding(
                f"the cluster's first start and every failover empty the unlogged {_names(each.unlogged)} "
                f"in the database {each.name}; {kept}",
                "to replicate a table, run ALTER TABLE ... SET LOGGED before the set-up",
            )
    if source.slots:
        yield Finding(
            f"the replication slots {_names(source.slots)} are not copied, so their consumers stop at a failover",
            'see "Replication slots" in the manual',
        )
    if source.subscriptions:
        yield Finding(
            f"the subscriptions {_names(source.subscriptions)} can lose rows in a failover",
            "run ALTER SUBSCRIPTION ... SET (synchronous_commit = on)",
        )
    if source.prepared_transactions:
        yield Finding(
            f"the prepared transactions {_names(source.prepared_transactions)} keep their locks on every primary",
            "commit them or roll them back",
        )
    if source.tablespaces:
        yield Finding(
            f"the tablespaces in {_names(source.tablespaces)} get the same paths on every node, "
            "and a later copy needs these folders empty"
        )
    for folder in source.tablespaces:
        if PurePath(folder).is_relative_to(source.node.data):
            yield Finding(f"the tablespace in {folder} lies inside the data's folder", "move it out", is_refusal=True)
    if source.other_links:
        text = f"the links {_names(source.other_links)} in {source.node.data} are not copied"
        yield Finding(text, "create them on the other nodes after the set-up")


def _differences(source: Source, node: Node, settings: dict[str, str]) -> Iterator[Finding]:
    theirs = source.node
    for port in dict.fromkeys([node.port, settings["port"]]):
        if port != theirs.port:
            text = f"the port is {port} here and {theirs.port} on {theirs.name}"
            yield Finding(text, "set the same port in postgresql.conf on every node", is_refusal=True)
    if node.version != theirs.version:
        text = f"PostgreSQL is {node.version} here and {theirs.version} on {theirs.name}"
        yield Finding(text, "install the same version on every node")
    if node.c_library != theirs.c_library:
        text = f"the C library is {node.c_library} here and {theirs.c_library} on {theirs.name}"
        yield Finding(f"{text}, so indexes of text may give wrong results", "use the same release on every node")
    # A command may contain a password, so the values are not shown.
    if names := [name for name in SHARED_SETTINGS if settings[name] != theirs.settings[name]]:
        text = f"the settings {_names(names)} differ from those on {theirs.name}, and the configuration is not copied"
        yield Finding(text, f"make them equal in {node.config}")
    own, model = (each.access or Access(each.access_rules) for each in (node, theirs))
    yield from access_differences(theirs.name, node.name, model, own)


def access_differences(source: str, node: str, theirs: Access, own: Access) -> Iterator[Finding]:
    """Yield the differences for which a client of the source may be treated otherwise on the node."""
    consequence = "so a failover may change who can log in"
    for file, what, wanted, present in (
        ("pg_hba.conf", "rules", theirs.rules, own.rules),
        ("pg_ident.conf", "user maps", theirs.user_maps, own.user_maps),
    ):
        if lacking := [entry for entry in dict.fromkeys(wanted) if entry not in present]:
            places = [theirs.places[entry] for entry in lacking if entry in theirs.places]
            text = f"{file} on {node} lacks {len(lacking)} of the {what} on {source}, {consequence}"
            where = f" from {_names(places)} on {source}" if places else ""
            yield Finding(text, f"copy them{where} to {node}, and reload its server", topic=file, items=places)
    if early := [own.places[rule] for rule in dict.fromkeys(own.rejections) if _hides_a_rule(rule, theirs, own)]:
        text = f"pg_hba.conf on {node} rejects clients ahead of rules that admit them on {source}, {consequence}"
        remedy = f"move {_names(early)} on {node} behind those rules, or add the same on {source}"
        yield Finding(text, remedy, topic="rejections", items=early)


def _hides_a_rule(rejection: str, theirs: Access, own: Access) -> bool:
    """Return True if a node's rejection precedes an admission that it does not precede on the source."""
    ahead_there = set(takewhile(lambda rule: rule != rejection, theirs.rules)) - set(theirs.rejections)
    ahead_here = set(takewhile(lambda rule: rule != rejection, own.rules))
    return not ahead_there.isdisjoint(set(own.rules) - ahead_here)


def preload_differences(source: str, node: str, theirs: list[str], own: list[str]) -> Iterator[Finding]:
    """Yield a finding if the source preloads libraries that the node does not."""
    loaded = set(map(_library_stem, own))
    if names := [name for name in theirs if _library_stem(name) not in loaded]:
        text = f"{source} preloads the libraries {_names(names)}, and {node} does not, so they fail after a failover"
        remedy = f"give {node} the same shared_preload_libraries and session_preload_libraries, and restart its server"
        yield Finding(text, remedy, topic="preloading", items=names)


def _library_stem(name: str) -> str:
    return PurePath(name).name.removesuffix(".so")


def missing_software(source: str, node: str, needs: Needs, lacks: Lacks) -> Iterator[Finding]:
    """Yield a finding for each kind of software that the source needs, and the node lacks."""
    install = f"install their packages on {node}"
    if names := lacks.libraries:
        text = f"the libraries {_names(names)}, which {source} preloads, are not installed on {node}"
        yield Finding(text, install, topic="preloaded", items=names)
    # An extension's package also has its library.
    libraries = [name for name in lacks.function_libraries if _library_stem(name) not in lacks.extensions]
    for topic, names, users in (
        ("extensions", lacks.extensions, needs.extensions),
        ("libraries", libraries, needs.libraries),
    ):
        if names:
            databases = _names(dict.fromkeys(database for name in names for database in users.get(name, ())))
            text = f"the {topic} {_names(names)} are not installed on {node}, so they fail there in the databases"
            yield Finding(f"{text} {databases}", install, topic=topic, items=names)
    for locale in lacks.locales:
        if databases_of_locale := needs.locales.get(locale, []):
            harm = f"nobody can connect there to the databases {_names(databases_of_locale)}"
        else:
            harm = f"collations fail there in the databases {_names(needs.collation_locales[locale])}"
        text = f"the locale {locale} does not exist on {node}, so {harm}"
        remedy = f"create it on {node} with dpkg-reconfigure locales, and restart a server that runs there"
        yield Finding(text, remedy, is_refusal="postgres" in databases_of_locale, topic=locale)


def _lacking(source: Source, node: Node, lacks: Lacks) -> Iterator[Finding]:
    name = source.node.name
    for each in missing_software(name, node.name, source.needs, lacks):
        prevents_start = each.topic == "preloaded" and source.is_copied("shared_preload_libraries")
        yield each._replace(is_refusal=each.is_refusal or prevents_start)
    for folder in lacks.tablespaces:
        text = f"the tablespace in {folder} cannot be copied"
        yield Finding(text, "provide that as an empty folder of the user postgres", is_refusal=True)
    if lacks.wal_folder:
        yield Finding(
            f"pg_wal is a link to {source.wal_folder} on {name}, but the WAL here will be in the data's folder",
            f"to get the link, provide {source.wal_folder} as an empty folder of the user postgres before the set-up",
        )


def _names(names: Iterable[str]) -> str:
    listed = list(names)
    rest = f" and {len(listed) - MOST_NAMES} more" if len(listed) > MOST_NAMES else ""
    return ", ".join(listed[:MOST_NAMES]) + rest


def _megabytes(size: int) -> str:
    return f"{size >> 20} MB"
