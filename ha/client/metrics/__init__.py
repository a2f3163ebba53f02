# SPDX-License-Identifier: GPL-2.0-or-later
"""Metrics of the node and the cluster for a monitoring system, also while workers are dead.

    text = exposition.render(reading.read_metrics(Root.choose()).families)

reading            collects the families from all sources
exposition         writes them as OpenMetrics or Prometheus text
family             the record of one metric
cluster_families   from the CIB, named as in ha_cluster_exporter
status_families    from `ha status`: the verdict, readiness, lost nodes, missing instances and problems
node_families      from the workers of this node
group_families     from the worker of a node without a CRM
failover_families  from the log: the phases of the last recovery
"""
