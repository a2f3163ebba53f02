# A replicated PostgreSQL 15 on three nodes with the PAF agent, and an address that follows the primary.
# Only for the tests of that agent. It is no example: CHANGELOG.md has its limits.
resources:
  postgresql:
    agent: ocf:heartbeat:pgsqlms
    promotable: {notify: true, interleave: true, resource-stickiness: 10}
    params:
      bindir: /usr/lib/postgresql/15/bin
      pgdata: /etc/postgresql/15/main
      datadir: /var/lib/postgresql/15/main
      pghost: /var/run/postgresql
    operations:
      start: {timeout: 60s}
      stop: {timeout: 60s}
      promote: {timeout: 30s}
      demote: {timeout: 120s}
      notify: {timeout: 60s}
      monitor:
        - {role: Promoted, interval: 5s, timeout: 60s, params: {pidfile: /run/postgresql/15-main.pid}}
        - {role: Unpromoted, interval: 6s, timeout: 60s, params: {pidfile: /run/postgresql/15-main.pid}}
  postgresql-address:
    agent: IPaddr2
    params: {ip: 192.0.2.200, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: postgresql-address, with: postgresql-clone, with-role: Promoted}
  - order:
      {first: postgresql-clone, first-action: promote, then: postgresql-address, then-action: start, symmetrical: false}
  # Optional, or the address would stay on a primary that was demoted earlier.
  - order:
      first: postgresql-clone
      first-action: demote
      then: postgresql-address
      then-action: stop
      symmetrical: false
      kind: Optional
