about: A node that is lost while a resource starts on it is fenced before the resource starts elsewhere.
config:
  resources:
    app: {monitor: 1s}
steps: |
  agent app start on n2: hang
  configure
  wait for app start n2
  power off n2
  order of app start *, power reboot *
