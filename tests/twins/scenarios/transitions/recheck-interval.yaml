about: cluster-recheck-interval is when a date_spec rule is noticed.
covers: [cluster-recheck-interval]
config:
  options: {cluster-recheck-interval: 3s}
  resources:
    app: {}
steps: |
  n1$ s=$(date +%-S); [ $s -lt 35 ] || { sleep $((61 - s)); s=1; }; cibadmin -C -o constraints -X "<rsc_location id='l' rsc='app'><rule id='r' score='100'><date_expression id='d' operation='date_spec'><date_spec id='s' seconds='$((s + 5))-59'/></date_expression><expression id='e' attribute='#uname' operation='eq' value='n1'/></rule></rsc_location>"
  wait for app start n1
