# A replicated PostgreSQL, and an address that follows the primary. See docs/howto/postgresql.md.
resources:
  postgresql:
    agent: ocf:heartbeat:PostgreSQL
    promotable: {notify: true, resource-stickiness: 10, failure-timeout: 10min}
    params:
      node_list: n1 n2 n3
      cluster: 15/main
    operations:
      start: {timeout: 300s}
      stop: {timeout: 60s}
      promote: {timeout: 120s}
      demote: {timeout: 120s}
      notify: {timeout: 40s}
      monitor:
        - {role: Promoted, interval: 15s, timeout: 30s, tolerate-timeouts: 1}
        - {role: Unpromoted, interval: 10s, timeout: 30s, tolerate-timeouts: 1}
  postgresql-address:
    agent: IPaddr2
    params: {ip: 192.0.2.200, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: postgresql-address, with: postgresql-clone, with-role: Promoted}
  # The address stays until the primary has closed its connections. It starts during the next promotion.
  - order:
      first: postgresql-clone
      first-action: demote
      then: postgresql-address
      then-action: stop
      symmetrical: false
      kind: Optional
