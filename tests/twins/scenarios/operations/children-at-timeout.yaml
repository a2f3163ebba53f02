about: At a timeout the agent's children are killed with it, unless the operation has on-fail=block.
covers: [on-fail]
nodes: 1
config:
  resources:
    plain: {operations: [{name: start, timeout: 2s}]}
    blocking: {operations: [{name: start, timeout: 2s, on-fail: block}]}
steps: |
  agent plain start: sleep 301 >/dev/null 2>&1 & hang
  agent blocking start: sleep 302 >/dev/null 2>&1 & hang
  configure

  n1? pgrep -a -x sleep | grep -o 'sleep 30.'
