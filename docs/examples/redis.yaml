# A replicated Redis on three nodes, and an address that follows the primary. See docs/howto/redis.md.
resources:
  redis:
    agent: redis
    promotable: {notify: true}
    operations:
      start: {timeout: 120s}
      stop: {timeout: 120s}
      promote: {timeout: 60s}
      demote: {timeout: 60s}
      notify: {timeout: 60s}
      monitor:
        - {role: Promoted, interval: 2s, timeout: 30s, params: {pidfile: /run/redis/redis-server.pid}}
        - {role: Unpromoted, interval: 3s, timeout: 30s}
  redis-address:
    agent: IPaddr2
    params: {ip: 192.0.2.102, cidr_netmask: 24}
    monitor: {interval: 10s, timeout: 20s}

constraints:
  - colocation: {resource: redis-address, with: redis-clone, with-role: Promoted}
  - order: {first: redis-clone, first-action: promote, then: redis-address, then-action: start}
