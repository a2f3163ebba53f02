about: The instances of an ordered clone start one after the other.
covers: [ordered]
config:
  resources:
    serial: {clone: {ordered: true}}
    parallel: {clone: true}
steps: |
  agent serial start: sleep 2
  agent parallel start: sleep 2
  configure
  overlap of serial start *
  overlap of parallel start *
