# A replicated PostgreSQL 15 on three nodes with the pgsql agent, one address for clients and one for the standbys.
# Only for the tests of that agent. It is no example: CHANGELOG.md has its limits.
resources:
  postgresql:
    agent: pgsql
    promotable: {notify: true, interleave: true, resource-stickiness: 100, migration-threshold: 1}
    params:
      pgctl: /usr/lib/postgresql/15/bin/pg_ctl
      psql: /usr/lib/postgresql/15/bin/psql
      pgdata: /var/lib/postgresql/15/main
      config: /etc/postgresql/15/main/postgresql.conf
      socketdir: /var/run/postgresql
      logfile: /var/log/postgresql/postgresql-15-main.log
      tmpdir: /var/lib/postgresql/15/cluster
      rep_mode: sync
      node_list: n1 n2 n3
      master_ip: 192.0.2.201
      repuser: replicator
      primary_conninfo_opt: passfile=/var/lib/postgresql/.pgpass keepalives_idle=2 keepalives_interval=1 keepalives_count=3
    operations:
      start: {timeout: 120s}
      stop: {timeout: 120s}
      promote: {timeout: 60s}
      demote: {timeout: 120s}
      notify: {timeout: 60s}
      monitor:
        - {role: Promoted, interval: 3s, timeout: 60s, params: {pidfile: /run/postgresql/15-main.pid}}
        - {role: Unpromoted, interval: 4s, timeout: 60s, params: {pidfile: /run/postgresql/15-main.pid}}
  postgresql-addresses:
    group:
      - postgresql-address:
          agent: IPaddr2
          params: {ip: 192.0.2.200, cidr_netmask: 24}
          monitor: {interval: 10s, timeout: 20s}
      - postgresql-replication-address:
          agent: IPaddr2
          params: {ip: 192.0.2.201, cidr_netmask: 24}
          monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: postgresql-addresses, with: postgresql-clone, with-role: Promoted}
  - order:
      {first: postgresql-clone, first-action: promote, then: postgresql-addresses, then-action: start, symmetrical: false}
  # Optional, or the address would stay on a primary that was demoted earlier.
  - order:
      first: postgresql-clone
      first-action: demote
      then: postgresql-addresses
      then-action: stop
      symmetrical: false
      kind: Optional
