# A replicated MariaDB on three nodes, and an address that follows the primary. See docs/howto/mariadb.md.
resources:
  mariadb:
    agent: MariaDBReplication
    promotable: true
    params:
      node_list: n1 n2 n3
      replication_passwd: secret  # to keep it out of the CIB: {file: /root/replication-password}
    operations:
      start: {timeout: 300s}
      stop: {timeout: 120s}
      promote: {timeout: 3600s}  # a replica first applies all that it has received
      demote: {timeout: 30s}
      monitor:
        - {role: Promoted, interval: 3s, timeout: 60s}
        - {role: Unpromoted, interval: 5s, timeout: 60s}
  mariadb-address:
    agent: IPaddr2
    params: {ip: 192.0.2.101, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: mariadb-address, with: mariadb-clone, with-role: Promoted}
  - order: {first: mariadb-clone, first-action: promote, then: mariadb-address, then-action: start, symmetrical: false}
  # The address stays until the primary has closed its connections, so that its clients notice at once.
  - order:
      first: mariadb-clone
      first-action: demote
      then: mariadb-address
      then-action: stop
      symmetrical: false
      kind: Optional
