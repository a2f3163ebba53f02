about: Without symmetric-cluster, a resource runs only where a constraint allows it, and is probed only where it may be.
covers: [symmetric-cluster, enable-startup-probes]
config:
  options: {symmetric-cluster: false}
  resources: {app: {}, local: {}, homeless: {}}
  constraints:
    - location: {resource: power, node: n1, score: 0}
    - location: {resource: app, node: n2, score: 0}
    - location: {resource: local, node: n1, score: 0, resource-discovery: exclusive}
steps: |
  n1$ crm_attribute -n enable-startup-probes -v false
  n1$ cibadmin -C -o resources -X '<primitive id="unprobed" class="ocf" provider="twin" type="service"/>'
  n1$ cibadmin -C -o constraints -X '<rsc_location id="u" rsc="unprobed" node="n1" score="0"/>'
