about: An operation that is running is shown as pending, unless record-pending is false.
covers: [record-pending]
nodes: 1
config:
  resources:
    shown: {monitor: 1s}
    hidden: {operations: [{name: start, record-pending: false}, {name: stop, record-pending: false}]}
steps: |
  agent shown stop: sleep 5
  agent hidden stop: sleep 5
  n1$ crm_attribute -n stop-all-resources -v true
  wait for 2 times * stop n1
  sleep 2
  n1? crm_resource --list-all-operations | grep -o '[a-z]*_stop_0 .*pending$' | cut -d' ' -f1
  look

  agent shown start: sleep 5
  agent hidden start: sleep 5
  n1$ crm_resource --wait
  n1$ crm_attribute -n stop-all-resources -D
  wait for 2 times * start n1
  sleep 2
  look
