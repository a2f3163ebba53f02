# SPDX-License-Identifier: GPL-2.0-or-later
"""A PostgreSQL database that was in use before the cluster came. Its history is played once, into the lab's cache.

It has its own postgresql.conf, a database with an unlogged table, and a link for pg_wal. pgBackRest archives its WAL
to a slow repository that all machines reach. It was restored to a point in time, so it is on timeline 2, and
postgresql.auto.conf still has that recovery target.
"""

from __future__ import annotations

import functools
import subprocess
from pathlib import Path

from tests.lab.machines import images
from tests.lab.machines.machine import Machine, Machines

VERSION = images.POSTGRESQL_VERSIONS[images.DEBIAN]
DATA = f"/var/lib/postgresql/{VERSION}/main"
SETTINGS = f"/etc/postgresql/{VERSION}/main"
UNIT = f"postgresql@{VERSION}-main"
WAL = "/srv/postgresql/wal"
REPOSITORY = "/lab/pgbackrest"
DELAY_FILE = "/lab/pgbackrest-delay"
"""Has the seconds that each call waits for the repository. While the file is missing, all calls hang."""
DELAY_S = 0.4
"""The time that users report for one call to S3."""
PGBACKREST = "/usr/local/bin/slow-pgbackrest"
FILES = {
    f"{SETTINGS}/postgresql.conf": f"""data_directory = '{DATA}'
hba_file = '{SETTINGS}/pg_hba.conf'
ident_file = '{SETTINGS}/pg_ident.conf'
external_pid_file = '/var/run/postgresql/{VERSION}-main.pid'
port = 5432
cluster_name = '{VERSION}/main'
ssl = on
ssl_cert_file = '/etc/ssl/certs/ssl-cert-snakeoil.pem'
ssl_key_file = '/etc/ssl/private/ssl-cert-snakeoil.key'
log_line_prefix = '%m [%p] %q%u@%d '
shared_buffers = 64MB
max_locks_per_transaction = 128
archive_mode = on
archive_command = '{PGBACKREST} archive-push %p'
restore_command = '{PGBACKREST} archive-get %f "%p"'
include_dir = 'conf.d'
""",
    "/etc/pgbackrest.conf": f"""[global]
repo1-path={REPOSITORY}
repo1-retention-full=2
repo1-bundle=y
compress-type=lz4
start-fast=y

[main]
pg1-path={DATA}
""",
    PGBACKREST: f"""#!/bin/sh
until delay=$(cat {DELAY_FILE} 2>/dev/null); do sleep 1; done
sleep "$delay"
exec /usr/bin/pgbackrest --stanza=main "$@"
""",
}
"""The files of every machine. Those in conf.d override this postgresql.conf."""
HISTORY = f"""
as_owner() {{ runuser --user postgres -- "$@"; }}
sql() {{ as_owner psql -XAtq -v ON_ERROR_STOP=1 "$@"; }}
server() {{ pg_ctlcluster --skip-systemctl-redirect -o "-c listen_addresses=''" {VERSION} main "$1"; }}
sh /lab/write-files
echo 0 >{DELAY_FILE}
install -d -o postgres -g postgres {REPOSITORY} /run/postgresql $(dirname {WAL})
mv {DATA}/pg_wal {WAL}
as_owner ln -s {WAL} {DATA}/pg_wal

server start
sql -c 'CREATE DATABASE shop'
sql shop -c 'CREATE TABLE orders AS SELECT generate_series(1, 1000) AS number'
as_owner {PGBACKREST} stanza-create
as_owner {PGBACKREST} backup
sleep 1
sql shop -c 'INSERT INTO orders VALUES (1001)'
target=$(sql -c 'SELECT now()')
sql shop -c 'DROP TABLE orders'
server stop

as_owner {PGBACKREST} restore --delta --link-all --type=time --target="$target" --target-action=promote
server start
until [ "$(sql -c 'SELECT pg_is_in_recovery()')" = f ]; do sleep 0.2; done
[ "$(sql shop -c 'SELECT count(*) FROM orders')" = 1001 ]
# pgBackRest has left this too, and it would override every file in conf.d.
sql -c 'ALTER SYSTEM RESET restore_command'
sql shop -c 'CREATE UNLOGGED TABLE sessions AS SELECT generate_series(1, 10) AS number'
server stop
grep recovery_target_time {DATA}/postgresql.auto.conf
tar -C / -cf /lab/database.tar .{DATA} .$(dirname {WAL})
"""
WRITE_FILES = "".join(f"cat >{path} <<'END'\n{text}END\n" for path, text in FILES.items()) + f"chmod 755 {PGBACKREST}\n"


@functools.cache
def history() -> Path:
    """Return the folder with the database's files in database.tar, and with its repository."""
    inputs = {"write-files": WRITE_FILES.encode()}
    return images.postgresql().extended(f"used-postgresql{images.DEBIAN}", HISTORY, inputs).results


def install(source: Machine, others: list[Machine]) -> None:
    """Replace the new database of `source` with the used one, and start it. The others get only its configuration."""
    subprocess.check_call(["cp", "-a", history() / Path(REPOSITORY).name, source.lab.shared])
    set_delay(source.lab, DELAY_S)
    for machine in others:
        machine.run(WRITE_FILES)
        machine.run(f"install -d -o postgres -g postgres {Path(WAL).parent}")
    source.run(f"systemctl stop {UNIT} && rm -r {DATA}\n{WRITE_FILES}")
    subprocess.check_call(["tar", "--numeric-owner", "-C", source.path("/"), "-xf", history() / "database.tar"])
    source.run(f"systemctl start {UNIT}")


def set_delay(machines: Machines, seconds: float | None) -> None:
    """Set the time that each call waits for the repository. With None, the calls hang."""
    file = machines.shared / Path(DELAY_FILE).name
    if seconds is None:
        file.unlink(missing_ok=True)
        return
    new = file.with_suffix(".new")
    new.write_text(f"{seconds}\n")
    new.chmod(0o644)
    new.replace(file)
