# A replicated MariaDB on three nodes, and an address that follows the primary. See docs/howto/mariadb.md.
resources:
  mariadb:
    agent: mariadb
    promotable: {notify: true}
    params:
      node_list: n1 n2 n3
      binary: /usr/sbin/mariadbd
      pid: /run/mysqld/mysqld.pid
      replication_user: replication
      replication_passwd: secret  # to keep it out of the CIB: {file: /root/replication-password}
    operations:
      start: {timeout: 120s}
      stop: {timeout: 120s}
      promote: {timeout: 60s}
      demote: {timeout: 60s}
      notify: {timeout: 60s}
      monitor:
        - {role: Promoted, interval: 2s, timeout: 30s}
        - {role: Unpromoted, interval: 3s, timeout: 30s}
  mariadb-address:
    agent: IPaddr2
    params: {ip: 192.0.2.101, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: mariadb-address, with: mariadb-clone, with-role: Promoted}
  - order: {first: mariadb-clone, first-action: promote, then: mariadb-address, then-action: start}
