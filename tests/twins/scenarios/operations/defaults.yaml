about: op_defaults apply where an operation sets nothing, and their rules choose by agent and operation.
covers: [timeout, Rules]
nodes: 1
variables: [OCF_RESKEY_CRM_meta_timeout]
config:
  defaults:
    operation:
      - {score: 2, rule: {score: 1, all: [{op: {name: stop}}, {resource: {provider: twin, type: legacy}}]}, values: {timeout: 33s}}
      - {score: 1, values: {timeout: 44s}}
  resources:
    app: {operations: [{name: start, timeout: 11s}]}
    old: {agent: "ocf:twin:legacy", operations: [{name: monitor, interval: 1s, timeout: 5s}]}
steps: |
  n1$ crm_attribute -n stop-all-resources -v true
