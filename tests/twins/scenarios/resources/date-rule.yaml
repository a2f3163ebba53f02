about: A rule with a date takes effect at that moment, without any event.
covers: [Rules]
config:
  resources:
    app: {}
steps: |
  n1$ cibadmin -C -o constraints -X "<rsc_location id='later' rsc='app'><rule id='r' score='100'><date_expression id='d' operation='gt' start='$(date -u -d '7 seconds' '+%F %TZ')'/><expression id='e' attribute='#uname' operation='eq' value='n1'/></rule></rsc_location>"
  wait for app start n1
  time from the step to app start n1: 6 to 12 s
