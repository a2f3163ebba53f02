# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the facts that `examination` judges. It changes nothing."""

from __future__ import annotations

import json
import locale
import platform
import shutil
from collections.abc import Iterable
from pathlib import Path

import msgspec

from ha.lib.errors import Error
from ha.postgresql import wal_folder
from ha.postgresql.access_files import read_entries
from ha.postgresql.examination import SETTINGS, Database, Node, Source, library_names
from ha.postgresql.needs import Access, Lacks, Needs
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
FROM pg_database WHERE datallowconn AND datconnlimit <> -2"""
"""The limit -2 marks a database whose deletion was interrupted."""
SOFTWARE = """SET client_encoding = 'UTF8'; SET statement_timeout = '10s';
SELECT json_build_object(
    'extensions', ARRAY(SELECT extname FROM pg_extension ORDER BY 1),
    'libraries', ARRAY(SELECT probin FROM pg_proc JOIN pg_language ON pg_language.oid = prolang WHERE lanname = 'c'
        UNION SELECT btrim(name, ' "') FROM pg_db_role_setting, unnest(setconfig) AS entry,
            string_to_table(substring(entry FROM '^session_preload_libraries=(.*)'), ',') AS name
        WHERE btrim(name, ' "') <> ''
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database())) ORDER BY 1),
    'collation_locales', ARRAY(SELECT DISTINCT unnest(ARRAY[collcollate, collctype]) FROM pg_collation
        WHERE collprovider = 'c'
        AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) ORDER BY 1))"""
"""It locks no table of an application, so the drill can run it on a primary that is in use."""
UNLOGGED = """SET client_encoding = 'UTF8';
SELECT json_build_object(
    'unlogged', coalesce(json_agg(format('%I.%I', nspname, relname) ORDER BY nspname, relname), '[]'),
    'unlogged_bytes', coalesce(sum(pg_table_size(pg_class.oid)), 0))
FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE relpersistence = 'u' AND relkind IN ('r', 'S')"""
LOCK_TIMEOUT_S = 30
"""A prepared transaction can hold a lock for ever."""
CONNECT_TIMEOUT_S = 10
EXTENSION_PATH_SINCE = 18


def describe_node(server: Server, name: str) -> Node:
    access = read_access(server)
    return Node(
        name=name,
        config=str(server.config),
        data=str(server.data),
        version=server.run("postgres", "--version").split()[2],
        c_library=" ".join([*platform.libc_ver(), platform.machine()]),
        port=server.port,
        settings={setting: server.configured(setting) for setting in SETTINGS},
        access_rules=access.rules,
        free_bytes=shutil.disk_usage(next(each for each in server.data.parents if each.exists())).free,
        is_mount_point=server.data.is_mount(),
        access=access,
    )


def read_access(server: Server) -> Access:
    """Return whom the server admits after its next reload, which precedes every promotion."""
    hba_file, ident_file = (Path(server.configured(name)) for name in ("hba_file", "ident_file"))
    with server.as_owner():
        rules = [each for each in read_entries(hba_file) if ROLE not in each.words]
        user_maps = list(read_entries(ident_file)) if ident_file.exists() else []
    return Access(
        rules=[each.text for each in rules],
        user_maps=[each.text for each in user_maps],
        rejections=[each.text for each in rules if each.words[-1] == "reject"],
        places={each.text: each.place for each in reversed([*rules, *user_maps])},
    )


def preloaded_libraries(server: Server) -> list[str]:
    """Return the libraries without which the server does not start, or admits no session."""
    settings = ("shared_preload_libraries", "session_preload_libraries")
    return [name for setting in settings for name in library_names(server.configured(setting))]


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
    return [each if each.error else _examined(server, each, UNLOGGED) for each in software_of_databases(server)]


def software_of_databases(server: Server) -> list[Database]:
    """Return the databases with the software that they need, and without their unlogged tables."""
    listed = json.loads(_query(server, "postgres", DATABASES))
    return [_examined(server, Database(name, locales), SOFTWARE) for name, locales in listed]


def _examined(server: Server, database: Database, query: str) -> Database:
    """Return the database with the fields that the query yields, or with its error."""
    try:
        fields = json.loads(_query(server, database.name, query))
    except Error as error:
        fields = {"error": error.text}
    return msgspec.convert(msgspec.structs.asdict(database) | fields, Database)


def connection_to(server: Server, database: str) -> str:
    quoted = database.replace("\\", "\\\\").replace("'", "\\'")
    return f"{server.connection()} dbname='{quoted}'"


def _query(server: Server, database: str, query: str) -> str:
    """Run a query as the superuser, out of reach of the functions and the search path of the database's owner."""
    prelude = f"SET search_path = ''; SET lock_timeout = '{LOCK_TIMEOUT_S}s'"
    connection = f"{connection_to(server, database)} connect_timeout={CONNECT_TIMEOUT_S}"
    return server.run("psql", "-XqAtw", "-c", f"{prelude}; {query}", connection)


def missing_libraries(server: Server, source: Source) -> list[str]:
    return _absent_libraries(server, source.libraries)


def _absent_libraries(server: Server, names: Iterable[str]) -> list[str]:
    own = server.run("pg_config", "--pkglibdir").strip()
    folders = server.configured("dynamic_library_path").replace("$libdir", own).split(":")

    def exists(name: str) -> bool:
        files = [name.replace("$libdir", own)]
        if _has_extension_path(server):  # It also looks for an extension's library on the path.
            files.append(name.removeprefix("$libdir/"))
        paths = (Path(folder, file + suffix) for folder in folders for file in files for suffix in ("", ".so"))
        return any(each.is_file() for each in paths)

    return [name for name in names if not exists(name)]


def _absent_extensions(server: Server, names: Iterable[str]) -> list[str]:
    path = server.configured("extension_control_path") if _has_extension_path(server) else ""
    folders = (path or "$system").replace("$system", server.run("pg_config", "--sharedir").strip()).split(":")
    return [name for name in names if not any(Path(x, "extension", f"{name}.control").exists() for x in folders)]


def _has_extension_path(server: Server) -> bool:
    return int(server.name.partition("/")[0]) >= EXTENSION_PATH_SINCE


def missing_software(server: Server, needs: Needs) -> Lacks:
    """Return what this node lacks of the needs. Its server need not run."""
    absent = _absent_libraries(server, [*needs.preloaded, *needs.libraries])
    return Lacks(
        libraries=[name for name in needs.preloaded if name in absent],
        function_libraries=[name for name in needs.libraries if name in absent],
        extensions=_absent_extensions(server, needs.extensions),
        locales=[name for name in needs.locales | needs.collation_locales if not _has_locale(name)],
    )


def find_lacks(server: Server, source: Source) -> Lacks:
    """Return what the source needs, and this node does not have."""
    return msgspec.structs.replace(
        missing_software(server, source.needs),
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
