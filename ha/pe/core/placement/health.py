# SPDX-License-Identifier: GPL-2.0-or-later
"""Evaluates the #health attributes of nodes according to the option node-health-strategy."""

from __future__ import annotations

from ha.cib.language import scores
from ha.pe.model.cluster import Cluster, Node

_COLOURS = ("red", "yellow", "green")


def read_health_colours(cluster: Cluster) -> None:
    """Set the scores that red, yellow and green stand for under the cluster's node-health-strategy."""
    options = cluster.options
    strategy = options.node_health_strategy
    colours = dict.fromkeys(_COLOURS, 0)
    if strategy == "migrate-on-red":
        colours["red"] = scores.MINUS_INFINITY
    elif strategy == "only-green":
        colours["red"] = colours["yellow"] = scores.MINUS_INFINITY
    elif strategy != "none":
        colours = {
            "red": options.node_health_red, "yellow": options.node_health_yellow, "green": options.node_health_green
        }  # fmt: skip
    cluster.health_colours = colours


def node_health(cluster: Cluster, node: Node, base: int) -> int:
    """Return `base` plus the scores of all the node's #health attributes."""
    total = base
    for name, value in node.attributes.items():
        if name.startswith("#health"):
            score = scores.parse(value, 0, cluster.health_colours)
            if score is not None:
                total = scores.add(score, total)
    return total


def health_grade(cluster: Cluster, node: Node) -> int:
    """Return the node's health for the status display: 1 for green, 0 for yellow, and -1 for red."""
    if cluster.options.node_health_strategy == "none":
        return 1
    grade = 1
    colours = cluster.health_colours
    for name, value in node.attributes.items():
        if not name.startswith("#health"):
            continue
        word = value.lower()
        if word == "red":
            return -1
        if word == "yellow":
            grade = 0
            continue
        score = scores.parse(value, 0, colours)
        if score is None:
            continue
        if score <= colours["red"]:
            return -1
        if score <= colours["yellow"] and colours["yellow"] != colours["green"]:
            grade = 0
    return grade
