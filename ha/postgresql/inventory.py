# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the facts that `examination` judges. It changes nothing."""

from __future__ import annotations

import json
import locale
import platform
import shutil
from pathlib import Path

import msgspec

from ha.lib.errors import Error
from ha.postgresql import wal_folder
from ha.postgresql.examination import SETTINGS, Database, Lacks, Node, Source
from ha.postgresql.server import ROLE, Server

SERVER = """SELECT json_build_object(
    'size_bytes', pg_tablespace_size('pg_default') + pg_tablespace_size('pg_global'),
    'lines', (SELECT coalesce(json_object_agg(lower(name), json_build_array(setting, sourcefile) ORDER BY seqno), '{}')
        FROM pg_file_settings WHERE lower(name) = ANY (ARRAY(SELECT name FROM pg_settings))),
    'tablespaces', ARRAY(SELECT folder FROM pg_tablespace, pg_tablespace_location(oid) AS folder
        WHERE folder LIKE '/%' ORDER BY 1),
    'slots', ARRAY(SELECT slot_name FROM pg_replication_slots WHERE NOT temporary ORDER BY 1),
    'subscriptions', ARRAY(SELECT subname FROM pg_subscription
        WHERE subsynccommit NOT IN ('on', 'remote_apply') ORDER BY 1),
    'prepared_transactions', ARRAY(SELECT gid FROM pg_prepared_xacts ORDER BY 1))"""
DATABASES = """SELECT json_agg(json_build_array(datname, ARRAY[datcollate, datctype]) ORDER BY datname)
FROM pg_database WHERE datallowconn"""
CONTENTS = """SET client_encoding = 'UTF8';
SELECT json_build_object(
    'extensions', ARRAY(SELECT extname FROM pg_extension ORDER BY 1),
    'unlogged', coalesce(json_agg(format('%I.%I', nspname, relname) ORDER BY nspname, relname), '[]'),
    'unlogged_bytes', coalesce(sum(pg_table_size(pg_class.oid)), 0))
FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE relpersistence = 'u' AND relkind IN ('r', 'S')"""
LOCK_TIMEOUT_S = 30
"""A prepared transaction can hold a lock for ever."""


def describe_node(server: Server, name: str) -> Node:
    lines = (line.partition("#")[0].split() for line in server.read(server.config / "pg_hba.conf").splitlines())
    return Node(
        name=name,
        config=str(server.config),
        data=str(server.data),
        version=server.run("postgres", "--version").split()[2],
        c_library=" ".join([*platform.libc_ver(), platform.machine()]),
        port=server.port,
        settings={setting: server.configured(setting) for setting in SETTINGS},
        access_rules=[" ".join(words) for words in lines if words and ROLE not in words],
        free_bytes=shutil.disk_usage(next(each for each in server.data.parents if each.exists())).free,
        is_mount_point=server.data.is_mount(),
    )


def describe_source(server: Server, name: str) -> Source:
    """Describe the running server."""
    facts = json.loads(_query(server, "postgres", SERVER))
    links = sorted(each.name for each in server.data.iterdir() if each.is_symlink() and each.name != "pg_wal")
    return msgspec.structs.replace(
        msgspec.convert(facts | {"node": describe_node(server, name)}, Source),
        databases=databases(server),
        wal_folder=str(wal_folder.linked(server.data) or ""),
        other_links=links,
    )


def databases(server: Server) -> list[Database]:
    found = []
    for name, locales in json.loads(_query(server, "postgres", DATABASES)):
        try:
            contents = json.loads(_query(server, name, CONTENTS))
        except Error as error:
            contents = {"error": error.text}
        found.append(msgspec.convert(contents | {"name": name, "locales": locales}, Database))
    return found


def connection_to(server: Server, database: str) -> str:
    quoted = database.replace("\\", "\\\\").replace("'", "\\'")
    return f"{server.connection()} dbname='{quoted}'"


def _query(server: Server, database: str, query: str) -> str:
    """Run a query as the superuser, out of reach of the functions and the search path of the database's owner."""
    prelude = f"SET search_path = ''; SET lock_timeout = '{LOCK_TIMEOUT_S}s'"
    return server.run("psql", "-XqAtw", "-c", f"{prelude}; {query}", connection_to(server, database))


def missing_libraries(server: Server, source: Source) -> list[str]:
    if not source.libraries:
        return []
    own = str(server.programs.with_name("lib"))
    folders = server.configured("dynamic_library_path").replace("$libdir", own).split(":")

    def exists(name: str) -> bool:
        file = name.replace("$libdir", own)
        return any(Path(folder, file + suffix).is_file() for folder in folders for suffix in ("", ".so"))

    return [name for name in source.libraries if not exists(name)]


def find_lacks(server: Server, source: Source) -> Lacks:
    """Return what the source needs, and this node does not have."""
    controls = Path("/usr/share/postgresql", server.name.partition("/")[0], "extension")
    extensions = {name for each in source.databases for name in each.extensions}
    locales = {name for each in source.databases for name in each.locales}
    return Lacks(
        libraries=missing_libraries(server, source),
        extensions=sorted(name for name in extensions if not (controls / f"{name}.control").exists()),
        locales=sorted(name for name in locales if not _has_locale(name)),
        tablespaces=[folder for folder in source.tablespaces if not wal_folder.is_available(server, Path(folder))],
        wal_folder=bool(source.wal_folder) and not wal_folder.choose(server, source.wal_folder),
    )


def _has_locale(name: str) -> bool:
    before = locale.setlocale(locale.LC_COLLATE)
    try:
        locale.setlocale(locale.LC_COLLATE, name)
    except locale.Error:
        return False
    locale.setlocale(locale.LC_COLLATE, before)
    return True
