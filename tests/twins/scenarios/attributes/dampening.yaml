about: A dampened attribute reaches the CIB only after its delay, so a short change moves nothing.
config:
  resources:
    app: {}
  constraints:
    - location: {resource: app, rule: {score: -INFINITY, all: [{attribute: link, operation: eq, value: down}]}}
steps: |
  n2$ attrd_updater -n link -B up -d 4s
  wait until attribute link: n2=up

  n2$ attrd_updater -n link -U down
  sleep 1
  n2? attrd_updater -n link -Q
  n2$ attrd_updater -n link -U up
  sleep 4

  n2$ attrd_updater -n link -U down
  wait for app stop n2
  time from the step to app stop n2: 3.8 to 8 s

  n2$ attrd_updater -n link -Y -d 60s
  n2$ attrd_updater -n link -U up

  n2$ attrd_updater --refresh
