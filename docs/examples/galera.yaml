# Three Galera servers that all take writes, and an address on one of them. See docs/howto/galera.md.
resources:
  galera:
    agent: galera
    promotable: {promoted-max: 3, interleave: true}
    params:
      wsrep_cluster_address: gcomm://n1,n2,n3
      binary: /usr/sbin/mariadbd
      pid: /run/mysqld/mysqld.pid
    operations:
      start: {timeout: 120s}
      stop: {timeout: 120s}
      promote: {timeout: 300s}
      demote: {timeout: 120s}
      monitor:
        - {role: Promoted, interval: 2s, timeout: 30s}
        - {role: Unpromoted, interval: 3s, timeout: 30s}
  galera-address:
    agent: IPaddr2
    params: {ip: 192.0.2.103, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}
    meta: {resource-stickiness: 1}

constraints:
  - colocation: {resource: galera-address, with: galera-clone, with-role: Promoted}
