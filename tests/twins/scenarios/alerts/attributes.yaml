about: An alert for attributes is sent for those that it selects, to each recipient.
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [attributes: [load]], recipients: [ops, boss]}
steps: |
  n2$ attrd_updater -n load -U 3
  n2$ attrd_updater -n other -U 3

  n2$ attrd_updater -n load -D
