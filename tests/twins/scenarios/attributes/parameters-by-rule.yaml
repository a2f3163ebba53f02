about: A resource gets the parameters of the first set whose rule matches its node, and restarts when they change.
covers: [Rules]
config:
  resources:
    app:
      params:
        - {score: 2, rule: {score: 0, all: [{attribute: speed, operation: gt, value: 9, type: integer}]}, values: {fixed: fast}}
        - {score: 1, values: {fixed: slow}}
steps: |
  n1$ crm_attribute -N n2 -n speed -v 10

  n1$ crm_standby -N n2 -v on
