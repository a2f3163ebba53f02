# Tests of rules.yml: promtool test rules rules-test.yml
# In each test the cluster `bad` has the problem. The cluster `good` comes close, and must not raise the alert.
# Nor must any other cluster, such as `accepted`, whose operator has accepted the warning.
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ha",cluster="bad",instance="n1"}', values: 0+0x5}
      - {series: 'up{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaScrapeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, instance: n1}
            exp_annotations:
              summary: "mgmtd on n1 does not answer"
              remedy: "Check that the node is up and its certificate is trusted, then run there: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 0+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
      - {series: 'ha_peer_unfenced{job="ha",cluster="bad",instance="n1",node="n2"}', values: 0+0x5}
      # The survivor of two nodes raises HaPeerNotFenced instead.
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n2"}', values: 0+0x5}
      - {series: 'ha_peer_unfenced{job="ha",cluster="good",instance="n2",node="n3"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaNoQuorum
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, instance: n1}
            exp_annotations:
              summary: "n1 has no quorum"
              remedy: "Start the missing nodes or repair the network. To see which are missing, run on that node: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_peer_unfenced{job="ha",cluster="bad",instance="n1",node="n2"}', values: 1+0x5}
      - {series: 'ha_peer_unfenced{job="ha",cluster="good",instance="n1",node="n2"}', values: 0 0 0 0 0 1}
    alert_rule_test:
      - alertname: HaPeerNotFenced
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, instance: n1, node: n2}
            exp_annotations:
              summary: "n1 has lost its peer n2, which is not fenced or confirmed as off yet"
              remedy: "Make sure that it is powered off, then run: ha fencing confirm n2. For the cause: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_crmd_has_dc{job="ha",cluster="bad",instance="n1"}', values: 0+0x5}
      - {series: 'ha_crmd_has_dc{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaNoDc
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, instance: n1}
            exp_annotations:
              summary: "n1 has no DC, so no resource is started or stopped"
              remedy: "An election takes seconds. For the cause, run on that node: ha log show"

  - interval: 1m
    input_series:
      - {series: 'ha_up{job="ha",cluster="bad",instance="n1",module="crmd"}', values: 0+0x5}
      - {series: 'ha_up{job="ha",cluster="good",instance="n1",module="crmd"}', values: 1+0x5}
      - {series: 'ha_up{job="ha",cluster="bad",instance="n1",module="log"}', values: 0+0x5}
      - {series: 'ha_up{job="ha",cluster="good",instance="n1",module="log"}', values: 0+0x5}
    alert_rule_test:
      - alertname: HaWorkerDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, instance: n1, module: crmd}
            exp_annotations:
              summary: "crmd on n1 does not answer"
              remedy: "Run on that node: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_worker_restarts_total{job="ha",cluster="bad",instance="n1",module="cib"}', values: 0+1x5}
      - {series: 'ha_worker_restarts_total{job="ha",cluster="good",instance="n1",module="cib"}', values: 7+0x5}
    alert_rule_test:
      - alertname: HaWorkerRestarting
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, instance: n1, module: cib}
            exp_annotations:
              summary: "cib on n1 keeps restarting"
              remedy: "Look for the cause on that node: ha log show"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_corosync_ring_errors{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_cluster_corosync_ring_errors{job="ha",cluster="good",instance="n1"}', values: 0+0x5}
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="link-down",subject="a",accepted="true"}', values: 1+0x5}
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="link-down",subject="b",accepted="false"}', values: 1+0x5}
      - {series: 'ha_cluster_corosync_ring_errors{job="ha",cluster="accepted",instance="n4"}', values: 1+0x5}
      - {series: 'ha_cluster_warnings{job="ha",cluster="accepted",instance="n4",code="link-down",accepted="true"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaLinkDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, instance: n1}
            exp_annotations:
              summary: "A cluster link of n1 does not reach a live node"
              remedy: "Repair the link before the others fail. To find it: ha status"

  - interval: 1m
    input_series:
      - {series: 'up{job="ha",cluster="bad",instance="n1"}', values: 0+0x5}
      - {series: 'up{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
      - {series: 'up{job="ha",cluster="good",instance="n2"}', values: 0+0x5}
    alert_rule_test:
      - alertname: HaClusterUnreachable
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad}
            exp_annotations:
              summary: "No node of the cluster answers, so no other alert can fire"
              remedy: "Check the network from Prometheus, then run on any node: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_node_lost{job="ha",cluster="bad",instance="n1",node="n3"}', values: 1+0x5}
      - {series: 'ha_node_lost{job="ha",cluster="good",instance="n1",node="n3"}', values: 0+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
      # A node without quorum is ignored.
      - {series: 'ha_node_lost{job="ha",cluster="good",instance="n2",node="n3"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n2"}', values: 0+0x5}
    alert_rule_test:
      - alertname: HaNodeLost
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, node: n3}
            exp_annotations:
              summary: "Node n3 is lost"
              remedy: "Repair and start the node. For what happened: ha timeline --last"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_nodes{job="ha",cluster="bad",instance="n1",node="n3",status="unclean"}', values: 1+0x5}
      - {series: 'ha_cluster_pacemaker_nodes{job="ha",cluster="good",instance="n1",node="n3",status="unclean"}', values: 0+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaNodeUnclean
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, node: n3, status: unclean}
            exp_annotations:
              summary: "Node n3 is not fenced, so its resources are not recovered"
              remedy: "Make sure that it is powered off, then run: ha fencing confirm n3"

  - interval: 1m
    input_series:
      - {series: 'ha_resource_instances_running{job="ha",cluster="bad",instance="n1",resource="web"}', values: 0+0x5}
      - {series: 'ha_resource_instances_running{job="ha",cluster="good",instance="n1",resource="web"}', values: 0+0x5}
      - {series: 'ha_resource_instances_wanted{job="ha",cluster="bad",instance="n1",resource="web"}', values: 1+0x5}
      - {series: 'ha_resource_instances_wanted{job="ha",cluster="good",instance="n1",resource="web"}', values: 0+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
      # A node without quorum is ignored.
      - {series: 'ha_resource_instances_running{job="ha",cluster="good",instance="n2",resource="web"}', values: 0+0x5}
      - {series: 'ha_resource_instances_wanted{job="ha",cluster="good",instance="n2",resource="web"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n2"}', values: 0+0x5}
    alert_rule_test:
      - alertname: HaResourceNotRunning
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, resource: web}
            exp_annotations:
              summary: "Resource web is not running"
              remedy: "For the cause: ha explain web"

  - interval: 1m
    input_series:
      - {series: 'ha_resource_instances_running{job="ha",cluster="bad",instance="n1",resource="db"}', values: 2+0x5}
      - {series: 'ha_resource_instances_running{job="ha",cluster="good",instance="n1",resource="db"}', values: 3+0x5}
      - {series: 'ha_resource_instances_wanted{job="ha",cluster="bad",instance="n1",resource="db"}', values: 3+0x5}
      - {series: 'ha_resource_instances_wanted{job="ha",cluster="good",instance="n1",resource="db"}', values: 3+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaResourceDegraded
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, resource: db}
            exp_annotations:
              summary: "Resource db has fewer instances than it should"
              remedy: "For the cause: ha explain db"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_resources{job="ha",cluster="bad",instance="n1",resource="db",status="active",role="unpromoted"}', values: 1+0x5}
      - {series: 'ha_cluster_pacemaker_resources{job="ha",cluster="good",instance="n1",resource="db",status="active",role="unpromoted"}', values: 1+0x5}
      - {series: 'ha_cluster_pacemaker_resources{job="ha",cluster="bad",instance="n1",resource="db",status="active",role="promoted"}', values: 0+0x5}
      - {series: 'ha_cluster_pacemaker_resources{job="ha",cluster="good",instance="n1",resource="db",status="active",role="promoted"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaResourceNotPromoted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, resource: db}
            exp_annotations:
              summary: "No instance of db is promoted"
              remedy: "For the cause: ha explain db"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_fail_count{job="ha",cluster="bad",instance="n1",node="n1",resource="web"}', values: 2+0x5}
      - {series: 'ha_cluster_pacemaker_fail_count{job="ha",cluster="good",instance="n1",node="n1",resource="web"}', values: 0+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="operation-failed",subject="db",accepted="true"}', values: 1+0x5}
      - {series: 'ha_cluster_pacemaker_fail_count{job="ha",cluster="accepted",instance="n4",node="n1",resource="web"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="accepted",instance="n4"}', values: 1+0x5}
      - {series: 'ha_cluster_warnings{job="ha",cluster="accepted",instance="n4",code="operation-failed",subject="web",accepted="true"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaResourceFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, node: n1, resource: web}
            exp_annotations:
              summary: "Resource web has failed on n1"
              remedy: "Remove the cause that ha status shows, then run: ha resource cleanup web"

  - interval: 1m
    input_series:
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="bad",instance="n1",node="n3",result="failed"}', values: 60+0x5}
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="good",instance="n1",node="n3",result="failed"}', values: 60+0x5}
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="bad",instance="n1",node="n3",result="success"}', values: 30+0x5}
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="good",instance="n1",node="n3",result="success"}', values: 90+0x5}
    alert_rule_test:
      - alertname: HaFencingFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, cluster: bad, node: n3}
            exp_annotations:
              summary: "The last attempt to fence n3 failed"
              remedy: "For the cause: ha fencing history. To test the devices: ha fencing drill"

  - interval: 1m
    input_series:
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="bad",instance="n1",node="n3",result="success"}', values: 60+0x5}
      - {series: 'ha_fencing_last_timestamp_seconds{job="ha",cluster="good",instance="n1",node="n3",result="success"}', values: -900+0x5}
    alert_rule_test:
      - alertname: HaNodeFenced
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, node: n3}
            exp_annotations:
              summary: "Node n3 was fenced in the last 15 minutes"
              remedy: "For the cause: ha timeline --last"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_stonith_enabled{job="ha",cluster="bad",instance="n1"}', values: 0+0x61}
      - {series: 'ha_cluster_pacemaker_stonith_enabled{job="ha",cluster="good",instance="n1"}', values: 1+0x61}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x61}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x61}
      - {series: 'ha_cluster_pacemaker_stonith_enabled{job="ha",cluster="accepted",instance="n4"}', values: 0+0x61}
      - {series: 'ha_membership_quorate{job="ha",cluster="accepted",instance="n4"}', values: 1+0x61}
      - {series: 'ha_cluster_warnings{job="ha",cluster="accepted",instance="n4",code="no-fencing",accepted="true"}', values: 1+0x61}
    alert_rule_test:
      - alertname: HaFencingDisabled
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad}
            exp_annotations:
              summary: "Fencing is disabled, so a resource can run twice"
              remedy: "Add a device with ha fencing add, then run: ha option set stonith-enabled=true"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_maintenance_mode_enabled{job="ha",cluster="bad",instance="n1"}', values: 1+0x241}
      - {series: 'ha_cluster_pacemaker_maintenance_mode_enabled{job="ha",cluster="good",instance="n1"}', values: 0+0x241}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x241}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x241}
      - {series: 'ha_cluster_pacemaker_maintenance_mode_enabled{job="ha",cluster="accepted",instance="n4"}', values: 1+0x241}
      - {series: 'ha_membership_quorate{job="ha",cluster="accepted",instance="n4"}', values: 1+0x241}
      - {series: 'ha_cluster_warnings{job="ha",cluster="accepted",instance="n4",code="cluster-maintenance",accepted="true"}', values: 1+0x241}
    alert_rule_test:
      - alertname: HaMaintenanceMode
        eval_time: 241m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad}
            exp_annotations:
              summary: "The cluster has been in maintenance mode for 4 hours, and recovers nothing"
              remedy: "When the work is done: ha option unset maintenance-mode"

  - interval: 1m
    input_series:
      - {series: 'ha_cib_disk_failing{job="ha",cluster="bad",instance="n1",node="n2"}', values: 1+0x5}
      - {series: 'ha_cib_disk_failing{job="ha",cluster="good",instance="n1",node="n2"}', values: 0+0x5}
    alert_rule_test:
      - alertname: HaCibDiskFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad, node: n2}
            exp_annotations:
              summary: "Node n2 cannot write the CIB to its disk"
              remedy: "Free or repair the disk. For the error: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_problems{job="ha",cluster="bad",instance="n1",severity="error"}', values: 1+0x5}
      - {series: 'ha_cluster_problems{job="ha",cluster="good",instance="n1",severity="error"}', values: 0+0x5}
      - {series: 'ha_cluster_problems{job="ha",cluster="bad",instance="n1",severity="warning"}', values: 0+0x5}
      - {series: 'ha_cluster_problems{job="ha",cluster="good",instance="n1",severity="warning"}', values: 2+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x5}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x5}
    alert_rule_test:
      - alertname: HaClusterErrors
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad}
            exp_annotations:
              summary: "The cluster has had errors for 5 minutes"
              remedy: "For each error and its remedy: ha status"

  - interval: 1m
    input_series:
      - {series: 'ha_cluster_ready{job="ha",cluster="bad",instance="n1"}', values: 0+0x11}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x11}
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="no-failover",check="readiness",accepted="false"}', values: 1+0x11}
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="link-down",check="readiness",accepted="false"}', values: 1+0x11}
      - {series: 'ha_cluster_ready{job="ha",cluster="good",instance="n1"}', values: 1+0x11}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n1"}', values: 1+0x11}
      # These raise HaFailoverSuspended and HaClusterErrors instead.
      - {series: 'ha_cluster_ready{job="ha",cluster="standby",instance="n5"}', values: 0+0x11}
      - {series: 'ha_membership_quorate{job="ha",cluster="standby",instance="n5"}', values: 1+0x11}
      - {series: 'ha_cluster_warnings{job="ha",cluster="standby",instance="n5",code="failover-suspended",check="readiness",accepted="false"}', values: 1+0x11}
      - {series: 'ha_cluster_ready{job="ha",cluster="errors",instance="n6"}', values: 0+0x11}
      - {series: 'ha_membership_quorate{job="ha",cluster="errors",instance="n6"}', values: 1+0x11}
      - {series: 'ha_cluster_problems{job="ha",cluster="errors",instance="n6",severity="error"}', values: 1+0x11}
    alert_rule_test:
      - alertname: HaNotReady
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad}
            exp_annotations:
              summary: "The services run, but the next failover may not work"
              remedy: "For each cause and its remedy: ha problem list"

  - interval: 5m
    input_series:
      - {series: 'ha_cluster_warnings{job="ha",cluster="bad",instance="n1",code="failover-suspended",subject="web",check="readiness",accepted="false"}', values: 1+0x290}
      - {series: 'ha_membership_quorate{job="ha",cluster="bad",instance="n1"}', values: 1+0x290}
      - {series: 'ha_cluster_warnings{job="ha",cluster="accepted",instance="n4",code="failover-suspended",accepted="true"}', values: 1+0x290}
      - {series: 'ha_membership_quorate{job="ha",cluster="accepted",instance="n4"}', values: 1+0x290}
      # This raises HaMaintenanceMode instead.
      - {series: 'ha_cluster_warnings{job="ha",cluster="good",instance="n2",code="failover-suspended",check="readiness",accepted="false"}', values: 1+0x290}
      - {series: 'ha_membership_quorate{job="ha",cluster="good",instance="n2"}', values: 1+0x290}
      - {series: 'ha_cluster_pacemaker_maintenance_mode_enabled{job="ha",cluster="good",instance="n2"}', values: 1+0x290}
    alert_rule_test:
      - alertname: HaFailoverSuspended
        eval_time: 1441m
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, cluster: bad}
            exp_annotations:
              summary: "A standby, ban, maintenance or disarmed fencing has kept a service without a failover for a day"
              remedy: "End it, or accept the warning. For both: ha problem list"
