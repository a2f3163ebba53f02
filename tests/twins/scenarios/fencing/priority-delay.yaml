about: In a split of two nodes, the one with the resource of the highest priority survives.
covers: [priority-fencing-delay, priority, SplitBrainTest]
config:
  options: {priority-fencing-delay: 10s}
  resources:
    app: {monitor: 1s, meta: {priority: 10}}
steps: |
  observe from n2
  isolate n1
