about: start-delay and interval-origin delay the first monitor, and the start of what follows does not wait for it.
covers: [start-delay, interval]
config:
  resources:
    app: {monitor: {interval: 1s, start-delay: 5s}}
steps: |
  configure
  wait for app monitor n2
  time from app start n2 to app monitor n2: 4.5 to 8 s
