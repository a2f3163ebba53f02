about: A split that heals before either node has missed the other changes nothing.
config:
  resources:
    app: {monitor: 1s}
steps: |
  isolate n2
  sleep 1
  heal
  sleep 6
