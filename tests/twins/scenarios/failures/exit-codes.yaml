about: An exit code decides whether a failed monitor restarts the resource or bans the node. For 6, Pacemaker bans all.
difference: failure-stays-local
config:
  resources:
    soft: {monitor: 1s}
    hard: {monitor: 1s}
    fatal: {monitor: 1s}
    degraded: {monitor: 1s}
  constraints:
    - location: {resource-pattern: "^[sfhd]", node: n2, score: 10}
steps: |
  agent soft monitor: once; result 1

  agent hard monitor: once; result 5

  agent fatal monitor: once; result 6

  agent degraded monitor: result 190
  sleep 2
  agent degraded monitor: normal
