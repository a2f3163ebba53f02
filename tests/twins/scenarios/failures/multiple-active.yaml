about: multiple-active decides what happens to a resource that is found active on two nodes. stop_only lasts until the next event.
covers: [multiple-active]
config:
  options: {maintenance-mode: true}
  resources:
    restarted: {}
    stopped: {meta: {multiple-active: stop_only}}
    blocked: {meta: {multiple-active: block}}
    trimmed: {meta: {multiple-active: stop_unexpected}}
  constraints:
    - location: {resource-pattern: "ed$", node: n2, score: 10}
steps: |
  n1$ for name in restarted stopped blocked trimmed; do echo 0 | tee /lab/state/n{1,2}/$name; done
  configure

  n1$ crm_attribute -n maintenance-mode -v false

  n1$ crm_attribute -n batch-limit -v 10
