# nginx on every node, and an address on one where it answers. See docs/howto/proxy.md.
resources:
  proxy:
    agent: "systemd:nginx"
    clone: true
    monitor: 2s
    check: {http: "http://127.0.0.1/alive", timeout: 2s}
    meta: {migration-threshold: 1, failure-timeout: 15s}
  proxy-address:
    agent: IPaddr2
    params: {ip: 192.0.2.100, cidr_netmask: 24}
    monitor: {interval: 10s, tolerate-timeouts: 2}
constraints:
  - colocation: {resource: proxy-address, with: proxy-clone}
