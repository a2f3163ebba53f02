# Prometheus alert rules. They expect the job `ha` and the label `cluster`, as in prometheus.yml.
# A warning that is accepted with `ha problem accept` raises no alert.
# After a change, run: promtool test rules rules-test.yml
groups:
  # One alert for each node that has the problem.
  - name: ha-node
    rules:
      - alert: HaScrapeDown
        expr: up{job="ha"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "mgmtd on {{ $labels.instance }} does not answer"
          remedy: "Check that the node is up and its certificate is trusted, then run there: ha status"

      - alert: HaNoQuorum
        expr: ha_membership_quorate == 0 unless on (job, instance) ha_peer_unfenced == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          remedy: "Start the missing nodes or repair the network. To see which are missing, run on that node: ha status"

      - alert: HaPeerNotFenced
        expr: ha_peer_unfenced == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost its peer {{ $labels.node }}, which is not fenced or confirmed as off yet"
          remedy: "Make sure that it is powered off, then run: ha fencing confirm {{ $labels.node }}. For the cause: ha status"

      - alert: HaNoDc
        expr: ha_crmd_has_dc == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no DC, so no resource is started or stopped"
          remedy: "An election takes seconds. For the cause, run on that node: ha log show"

      - alert: HaWorkerDown
        expr: ha_up{module!~"log|cib-in-memory"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} does not answer"
          remedy: "Run on that node: ha status"

      - alert: HaWorkerRestarting
        expr: increase(ha_worker_restarts_total[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} keeps restarting"
          remedy: "Look for the cause on that node: ha log show"

      - alert: HaLinkDown
        expr: |
          ha_cluster_corosync_ring_errors > 0
          unless on (job, instance) (
            ha_cluster_warnings{code="link-down", accepted="true"}
            unless on (job, instance) ha_cluster_warnings{code="link-down", accepted="false"}
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A cluster link of {{ $labels.instance }} does not reach a live node"
          remedy: "Repair the link before the others fail. To find it: ha status"

  # One alert for each cluster. Nodes without quorum are ignored, because their view of the others is wrong.
  - name: ha-cluster
    rules:
      - alert: HaClusterUnreachable
        expr: max without (instance) (up{job="ha"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster answers, so no other alert can fire"
          remedy: "Check the network from Prometheus, then run on any node: ha status"

      - alert: HaNodeLost
        expr: |
          max without (instance) (
            ha_node_lost == 1
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is lost"
          remedy: "Repair and start the node. For what happened: ha timeline --last"

      - alert: HaNodeUnclean
        expr: |
          max without (instance) (
            ha_cluster_pacemaker_nodes{status="unclean"} == 1
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} is not fenced, so its resources are not recovered"
          remedy: "Make sure that it is powered off, then run: ha fencing confirm {{ $labels.node }}"

      - alert: HaResourceNotRunning
        expr: |
          max without (instance) (
            ha_resource_instances_running == 0 and ha_resource_instances_wanted > 0
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Resource {{ $labels.resource }} is not running"
          remedy: "For the cause: ha explain {{ $labels.resource }}"

      - alert: HaResourceDegraded
        expr: |
          max without (instance) (
            0 < ha_resource_instances_running < ha_resource_instances_wanted
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Resource {{ $labels.resource }} has fewer instances than it should"
          remedy: "For the cause: ha explain {{ $labels.resource }}"

      - alert: HaResourceNotPromoted
        expr: |
          max by (job, cluster, resource) (
            ha_cluster_pacemaker_resources{status="active", role="unpromoted"} == 1
            and on (job, instance) ha_membership_quorate == 1
          ) unless max by (job, cluster, resource) (
            ha_cluster_pacemaker_resources{status="active", role="promoted"} == 1
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No instance of {{ $labels.resource }} is promoted"
          remedy: "For the cause: ha explain {{ $labels.resource }}"

      - alert: HaResourceFailed
        expr: |
          max without (instance) (
            ha_cluster_pacemaker_fail_count > 0
            and on (job, instance) ha_membership_quorate == 1
            unless on (job, instance, resource) label_replace(
              ha_cluster_warnings{code=~"operation-failed|failed-too-often", accepted="true"}
              unless on (job, instance, subject) ha_cluster_warnings{code=~"operation-failed|failed-too-often", accepted="false"},
              "resource", "$1", "subject", "(.*)"
            )
          )
        labels: {severity: warning}
        annotations:
          summary: "Resource {{ $labels.resource }} has failed on {{ $labels.node }}"
          remedy: "Remove the cause that ha status shows, then run: ha resource cleanup {{ $labels.resource }}"

      - alert: HaFencingFailed
        expr: |
          max without (instance, result) (ha_fencing_last_timestamp_seconds{result="failed"})
          > time() - 3600
          unless max without (instance, result) (ha_fencing_last_timestamp_seconds{result="success"})
          >= max without (instance, result) (ha_fencing_last_timestamp_seconds{result="failed"})
        labels: {severity: critical}
        annotations:
          summary: "The last attempt to fence {{ $labels.node }} failed"
          remedy: "For the cause: ha fencing history. To test the devices: ha fencing drill"

      - alert: HaNodeFenced
        expr: |
          max without (instance, result) (ha_fencing_last_timestamp_seconds{result="success"})
          > time() - 900
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} was fenced in the last 15 minutes"
          remedy: "For the cause: ha timeline --last"

      - alert: HaFencingDisabled
        expr: |
          max without (instance) (
            ha_cluster_pacemaker_stonith_enabled == 0
            and on (job, instance) ha_membership_quorate == 1
            unless on (job, instance) ha_cluster_warnings{code="no-fencing", accepted="true"}
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Fencing is disabled, so a resource can run twice"
          remedy: "Add a device with ha fencing add, then run: ha option set stonith-enabled=true"

      - alert: HaMaintenanceMode
        expr: |
          max without (instance) (
            ha_cluster_pacemaker_maintenance_mode_enabled == 1
            and on (job, instance) ha_membership_quorate == 1
            unless on (job, instance) ha_cluster_warnings{code="cluster-maintenance", accepted="true"}
          )
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has been in maintenance mode for 4 hours, and recovers nothing"
          remedy: "When the work is done: ha option unset maintenance-mode"

      # Errors, dead links and an operator's temporary measures have rules of their own.
      - alert: HaNotReady
        expr: |
          max without (instance) (
            ha_cluster_ready == 0
            and on (job, instance) ha_membership_quorate == 1
            unless on (job, instance) ha_cluster_problems{severity="error"} > 0
            unless on (job, instance) (
              ha_cluster_warnings{code=~"link-down|failover-suspended|fencing-disarmed", accepted="false"}
              unless on (job, instance)
              ha_cluster_warnings{code!~"link-down|failover-suspended", check=~"readiness|fencing", accepted="false"}
            )
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The services run, but the next failover may not work"
          remedy: "For each cause and its remedy: ha problem list"

      - alert: HaFailoverSuspended
        expr: |
          max without (instance, code, subject, check, accepted) (
            ha_cluster_warnings{code=~"failover-suspended|fencing-disarmed", accepted="false"}
            and on (job, instance) ha_membership_quorate == 1
            unless on (job, instance) ha_cluster_pacemaker_maintenance_mode_enabled == 1
          )
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "A standby, ban, maintenance or disarmed fencing has kept a service without a failover for a day"
          remedy: "End it, or accept the warning. For both: ha problem list"

      - alert: HaCibDiskFailing
        expr: max without (instance) (ha_cib_disk_failing == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} cannot write the CIB to its disk"
          remedy: "Free or repair the disk. For the error: ha status"

      - alert: HaClusterErrors
        expr: |
          max without (instance, severity) (
            ha_cluster_problems{severity="error"} > 0
            and on (job, instance) ha_membership_quorate == 1
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has had errors for 5 minutes"
          remedy: "For each error and its remedy: ha status"
