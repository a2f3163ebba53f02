# One site of a multi-site cluster. The other site differs only in the address.
defaults:
  resource: {resource-stickiness: 100}
resources:
  booth:
    group:
      - booth-address: {agent: IPaddr2, params: {ip: 192.0.2.50, cidr_netmask: 24}}
      - boothd: {agent: "ocf:pacemaker:booth-site", monitor: 10s}
  service: {agent: Dummy}
constraints:
  - ticket: {ticket: main, resource: service, loss-policy: stop}
