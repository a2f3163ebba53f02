# Every kind of element of the CIB language, spelt as an export spells it.
options:
  - id: cib-bootstrap-options
    values: {no-quorum-policy: stop}
  - score: 10
    rule:
      all:
        - date:
            operation: date_spec
            date-spec: {hours: "9-16", weekdays: "1-5"}
        - date:
            operation: in_range
            start: "2030-01-01"
            duration: {years: 1}
    values: {batch-limit: 2}
defaults:
  resource: {resource-stickiness: 100}
  operation:
    - rule:
        all:
          - resource: {class: ocf, provider: heartbeat, type: IPaddr2}
          - op: {name: monitor, interval: 10s}
      values: {timeout: 30s}
nodes:
  alpha:
    id: 1
    attributes: {rack: "010", standby: "off"}
    utilization: {cpu: 4}
  far: {type: remote, description: a remote node, score: 5}
fencing:
  devices:
    power:
      agent: fence_ipmilan
      params: {ip: 192.0.2.111, password: lrm://}
      operations: []
  levels:
    - {target: alpha, index: 1, devices: [power, late-power]}
    - {target-attribute: rack, target-value: a, index: 2, devices: [power]}
resources:
  base:
    is-template: true
    agent: ocf:pacemaker:Dummy
    operation-sets:
      - id: shared-ops
        operations:
          - {id: shared-start, name: start, timeout: 1min}
  one:
    description: 数据库
    template: base
    params:
      - id: shared-set
        values:
          state: {id: shared-pair, value: /run/one}
      - rule:
          id: at-rack-a
          any:
            - {attribute: rack, operation: eq, value: a}
            - all:
                - {attribute: "#uname", operation: defined}
        values:
          - {name: twice, value: 1}
          - {name: twice, value: 2}
          - id-ref: shared-pair
    utilization: {cpu: 1}
  late-power: {agent: stonith:fence_dummy, operations: []}
  two:
    agent: {class: lsb, provider: heartbeat, type: two}
    params:
      - id-ref: shared-set
    meta: {renamed: {id-ref: shared-pair}, valueless: {}}
    operation-sets:
      - id-ref: shared-ops
  web:
    clone: {id: webs, clone-max: 2}
    meta: {target-role: Stopped}
    group:
      - vip:
          agent: ocf:heartbeat:IPaddr2
          operations:
            - {name: monitor, interval: 10s, on-fail: restart, params: {OCF_CHECK_LEVEL: 10}}
            - id-ref: shared-start
      - nginx: {agent: systemd:nginx, operations: []}
  db: {promotable: {notify: true}, agent: ocf:pacemaker:Stateful, operations: []}
  old-db: {master: true, agent: ocf:pacemaker:Stateful, operations: []}
  box:
    bundle:
      podman: {image: localhost/httpd, replicas: 2}
      network:
        ip-range-start: 192.0.2.50
        ports:
          - port: 80
      storage:
        - {source-dir: /srv, target-dir: /var/www}
      resource:
        httpd: {agent: ocf:heartbeat:apache, operations: []}
  rocket: {bundle: {rkt: {image: a}}}
  whale: {bundle: {docker: {image: b}}}
constraints:
  - location: {resource: one, node: alpha, score: 100}
  - location:
      id: by-pattern
      resource-pattern: "^o.*"
      rule: {id-ref: at-rack-a}
      lifetime:
        - all:
            - date: {operation: lt, end: "2040-01-01"}
  - colocation: {resource: one, with: db-clone, with-role: Promoted, score: INFINITY}
  - colocation: {resource: two, with: db, score: none, exact: true}
  - order: {first: db-clone, first-action: promote, then: webs, then-action: same, kind: Optional}
  - order:
      sets:
        - {id: either, resources: [one, two], sequential: false, require-all: false}
        - [box]
  - ticket: {ticket: site-a, resource: both, loss-policy: stop}
tags:
  both: [one, two]
alerts:
  mail:
    path: /usr/local/bin/mail-alert
    meta: {timeout: 10s}
    select:
      - fencing
      - nodes
      - resources
      - attributes: [rack]
    recipients:
      - root@example.com
      - {value: /var/log/alerts, params: {level: info}}
acls:
  roles:
    viewer:
      permissions:
        - {kind: read, xpath: /cib}
      legacy-rules:
        - deny: {tag: acls}
        - write: {ref: one}
  users:
    alice: [viewer]
  groups:
    staff: {name: wheel, roles: [viewer]}
  legacy-users:
    bob:
      roles: [viewer]
      legacy-rules:
        - read: {xpath: /cib}
