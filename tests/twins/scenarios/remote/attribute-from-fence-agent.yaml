about: A private attribute that a fence agent sets on its remote target outlives the fence.
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", params: {reconnect_interval: 10min}, monitor: {interval: 2s, timeout: 4s}}
steps: |
  n1$ attrd_updater -n load -U 3 -N r1

  agent power reboot: sleep 2; attrd_updater -p -n evacuate -N r1 -U yes
  power off r1
  wait until fencing history r1: *success

  n1? attrd_updater -n evacuate -Q -A
