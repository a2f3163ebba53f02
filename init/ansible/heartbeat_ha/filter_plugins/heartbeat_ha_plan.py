# SPDX-License-Identifier: GPL-2.0-or-later
"""The filter that decides what the role does, from the surveys of the hosts (files/survey.py). It is pure.

Problem. A play may see only a part of the cluster, because of --limit or an unreachable host. Empty hosts then look
like a cluster that is yet to be created, and a second cluster would run the same services.

Rule. A cluster is created only if every host of the group is surveyed and empty. Otherwise empty hosts join an existing
node. While a host is absent, the role goes on only with a node that has quorum.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

SHARED_SETTINGS = ("cluster_name", "layer", "profile", "directives", "config")
GENERATED = ("cluster", "cluster_layer", "profile", "node", "ucast", "ucast6", "bindaddr", "autojoin")
"""The directives that `ha cluster init` and `ha cluster join` write by themselves."""
SET_BY = {
    "cluster": "heartbeat_ha_cluster_name",
    "cluster_layer": "heartbeat_ha_layer",
    "profile": "heartbeat_ha_profile",
    "node": "the inventory",
}
"""With one of these among its directives, a new cluster would contradict the inventory."""
UNICAST = ("ucast", "ucast6")
BY_HAND = "Restore the variable, or change the nodes by hand (docs/howto/ansible.md, Changing a setting)"
SEE_NODES = "(docs/howto/ansible.md, Changing the nodes)"


def _lines(entries: Iterable[object]) -> list[str]:
    """Return the lines that are not blank. An entry of heartbeat_ha_directives can have several."""
    return [line for entry in entries for line in re.split("[\r\n]", str(entry)) if line.strip()]


def _words(entries: Iterable[object]) -> list[list[str]]:
    """Return the words of each directive, without a ucast line's interface, which `ha cluster join` adapts."""
    directives = (words for line in _lines(entries) if (words := line.partition("#")[0].split()))
    return [words[:1] + words[2:] if words[0] in UNICAST else words for words in directives]


def _ip_address(text: str) -> str:
    """Return the usual spelling of an IP address, or "" for any other text."""
    try:
        return str(ipaddress.ip_address(text.strip()))
    except ValueError:
        return ""


class Host:
    """A surveyed host. `label` is its name in the inventory, and `name` its name in the cluster."""

    def __init__(self, label: str, survey: Mapping[str, Any]) -> None:
        self.label, self.survey, self.settings, self.view = label, survey, survey["settings"], survey["view"]
        self.ha_cf = _words(survey["ha_cf"])
        self.is_node = bool(self.ha_cf or survey["is_running"])
        self.has_quorum = bool(self.view and self.view["quorum"])
        self.layer = self.last("cluster_layer", "heartbeat").lower() if self.ha_cf else "corosync"
        self.corosync = survey["corosync"] or {"name": "", "nodes": {}}
        self.addresses = ",".join(map(str, self.settings["addresses"])).split(",")
        self.address_list = ",".join(map(_ip_address, self.addresses))
        """The addresses as the commands take them."""
        self.listed = list(self.corosync["nodes"]) if self.layer == "corosync" else self._node_lines()
        """The nodes that its files name."""
        short = survey["name"].partition(".")[0]
        self.own_name = short if self.layer == "corosync" and short in self.listed else survey["name"]
        self.name = str(self.settings["node_name"] or self.own_name).lower()

    def last(self, directive: str, default: str) -> str:
        return [default, *(words[-1] for words in self.ha_cf if words[0] == directive)][-1]

    def _node_lines(self) -> list[str]:
        names = " ".join(name for words in self.ha_cf if words[0] == "node" for name in words[1:])
        return names.lower().replace(",", " ").split()


def _inventory_mistakes(hosts: Sequence[Host]) -> Iterator[str]:
    for key in SHARED_SETTINGS:
        if others := [host.label for host in hosts if host.settings[key] != hosts[0].settings[key]]:
            yield f"heartbeat_ha_{key} differs between {hosts[0].label} and {others[0]}: set it for the whole group"
    for name, *_ in _words(hosts[0].settings["directives"]):
        if name in SET_BY and not hosts[0].is_node:
            yield f"heartbeat_ha_directives has a line '{name}', which the role writes from {SET_BY[name]}: remove it"
    labels: dict[str, str] = {}
    for host in hosts:
        if labels.setdefault(host.name, host.label) != host.label:
            yield f"{labels[host.name]} and {host.label} are both named {host.name}: set heartbeat_ha_node_name"
        for address in host.addresses:
            if not _ip_address(address):
                yield f"{host.label}: invalid IP address '{address}': set heartbeat_ha_addresses for this host"


def _differences(host: Host, first: Host) -> Iterator[str]:
    """Yield how a node differs from its variables, or from the cluster of the first host."""
    cluster = host.corosync["name"] if host.layer == "corosync" else host.last("cluster", "linux-ha")
    if cluster != str(host.settings["cluster_name"]):
        yield (
            f"{host.label} is a node of cluster '{cluster}', not '{host.settings['cluster_name']}': correct "
            "heartbeat_ha_cluster_name, or take the host out of the group"
        )
        return
    if not set(host.survey["key_digests"][host.layer]) & set(first.survey["key_digests"][first.layer]):
        yield (
            f"{host.label} shares no key with {first.label}, so it may belong to another cluster of the same name: "
            "take it out of the group, or copy the keys to it"
        )
    wanted = {**host.settings, "node_name": host.name}
    actual = {"layer": host.layer, "profile": host.last("profile", "default").lower(), "node_name": host.own_name}
    for key, value in actual.items():
        if wanted[key] and value != wanted[key]:
            yield f"{host.label}: heartbeat_ha_{key} is {wanted[key]}, but the node has {value}. {BY_HAND}"
    directives = _words(wanted["directives"])
    lacking = {words[0] for words in directives if words not in host.ha_cf}
    generated = GENERATED if wanted["profile"] else (*GENERATED, "deadtime")  # `ha cluster init` may have chosen one
    extra = {words[0] for words in host.ha_cf if words not in directives and words[0] not in generated}
    if names := ", ".join(sorted(lacking | extra)):  # The values are left out, because they can hold a password.
        yield f"{host.label}: heartbeat_ha_directives and ha.cf differ in {names}. {BY_HAND}"


def _has_other_addresses(host: Host, node: Host) -> bool:
    """Return True if the files of `node` name the host, and their IP addresses do not fit its variable."""
    if host.name not in node.listed:
        return False
    wanted = [_ip_address(address) for address in host.addresses]
    if node.layer == "corosync":
        known = [_ip_address(address) for address in node.corosync["nodes"][host.name]]
        return all(known) and known != wanted
    own = _words(node.settings["directives"])
    known = [_ip_address(words[-1]) for words in node.ha_cf if words[0] in UNICAST and words not in own]
    has_more_networks = len(known) >= (len(wanted) + 1) * len(node.listed)
    return bool(known) and all(known) and (has_more_networks or not set(wanted) <= set(known))


def _host_conflicts(hosts: Sequence[Host]) -> Iterator[str]:
    for host in hosts:
        if host.is_node:
            yield from _differences(host, hosts[0])
        elif files := ", ".join(host.survey["files"]):
            yield f"{host.label} has files of another or an earlier cluster: {files}. If they are unused, remove them"
        if _has_other_addresses(host, host if host.is_node else hosts[0]):
            yield (
                f"{host.label}: the cluster has other addresses than {host.address_list}. Restore the variable, or run "
                f"`ha cluster replace-node {host.name}={host.address_list}` on another node {SEE_NODES}"
            )


def _cluster_nodes(hosts: Sequence[Host]) -> set[str]:
    """Return the names of the cluster's nodes. ha.cf lacks those that were added later, so a running node decides."""
    first = hosts[0]
    if first.view:
        return set(first.view["nodes"])
    return {*first.listed, *(host.name for host in hosts if host.is_node or not first.is_node)}


def _needs_reload(host: Host) -> bool:
    return host.survey["is_running"] and (host.survey["package"] != "installed" or host.survey["awaits_reload"])


def _membership_conflicts(hosts: Sequence[Host], absent: Sequence[str]) -> Iterator[str]:
    first, nodes = hosts[0], _cluster_nodes(hosts)
    if absent and not first.has_quorum:
        yield (
            f"The play lacks {', '.join(absent)} (unreachable, failed, or left out by --limit or serial), and has no "
            "node with quorum. Going on could create a second cluster: run the play on all hosts of the group"
        )
        return
    unseen = sorted(nodes - {host.name for host in hosts})
    if len(unseen) > len(absent):
        yield (
            f"The cluster has more nodes than the group: no host of the play is {' or '.join(unseen)}. Add the host to "
            f"the group, or run `ha cluster remove-node NODE` on another node {SEE_NODES}"
        )
    for host in hosts:
        if host.name not in nodes and first.layer == "corosync":
            yield (
                f"{host.label} is not in corosync's node list. Install the packages on it, run "
                f"`ha cluster add-node {host.name}={host.address_list}` on a node, and repeat the play {SEE_NODES}"
            )
        elif host.name not in nodes and not first.has_quorum:
            yield f"{host.label} can be added only to a running cluster with quorum: start the other nodes first"
        elif not host.is_node and first.has_quorum and host.name in first.view["unclean"]:
            yield (
                f"{host.label} is empty, but the cluster has yet to fence the node {host.name}. Wait for that, or make "
                f"sure that no other machine runs as that node, and run: ha fencing confirm {host.name}"
            )
    down = [name for name in unseen if first.view and name in first.view["away"]]
    if down and any(map(_needs_reload, hosts)):
        yield f"An upgrade could cost the quorum while a node is down: start or delete {', '.join(down)} first"


def _steps(host: Host, lists: Mapping[str, list[str]], creates: bool) -> Iterator[str]:
    """Yield the lines that describe the plan for one host."""
    survey, settings = host.survey, host.settings
    packages = [
        *survey["missing"],
        *([] if survey["package"] == "installed" else [f"heartbeat-ha {survey['version']}"]),
    ]
    texts = {
        "install": f"install {', '.join(packages)}",
        "empty": f"{'create' if creates else 'join'} cluster {settings['cluster_name']} as node {host.name}",
        "add": "add the node to the cluster's list",
        "stopped": "start Heartbeat",
        "reload": "reload Heartbeat, with the resources left running",
        "switch_boot": f"{'enable' if settings['start_at_boot'] else 'disable'} the start at boot",
    }
    return (text for key, text in texts.items() if host.label in lists[key])


def _actions(hosts: Sequence[Host]) -> dict[str, Any]:
    first, nodes, settings = hosts[0], _cluster_nodes(hosts), hosts[0].settings

    def where(applies: Callable[[Host], object]) -> list[str]:
        return [host.label for host in hosts if applies(host)]

    lists = {
        "install": where(lambda host: host.survey["missing"] or host.survey["package"] != "installed"),
        "empty": where(lambda host: not host.is_node),
        "unnamed": where(lambda host: first.is_node and first.layer == "heartbeat" and host.name not in first.listed),
        "add": where(lambda host: host.name not in nodes),
        "stopped": where(lambda host: not host.survey["is_running"]),
        "reload": where(_needs_reload),
        "switch_boot": where(lambda host: host.survey["starts_at_boot"] != host.settings["start_at_boot"]),
    }
    # The nodes that have the CIB start first, so that empty ones do not form a majority without it.
    stopped = [label for label in lists["stopped"] if label not in lists["add"]]
    later = [label for label in stopped if label in lists["empty"] and label != first.label]
    init = [str(settings["cluster_name"]), f"--layer={settings['layer']}"]
    init += [f"--profile={settings['profile']}"] if settings["profile"] else []
    init += [f"--directive={line}" for line in _lines(settings["directives"])]
    init += [f"--node={host.name}={host.address_list}" for host in hosts]
    steps = {host.label: list(_steps(host, lists, host is first)) for host in hosts}
    return {
        **lists,
        "hosts": [host.label for host in hosts],
        "names": {host.label: host.name for host in hosts},
        "creates": not first.is_node,
        "has_quorum": first.has_quorum,
        "start": [batch for batch in ([label for label in stopped if label not in later], later) if batch],
        "init": shlex.join(init),
        "new_nodes": shlex.join(f"--new-node={host.name}" for host in hosts if host.label in lists["stopped"]),
        "steps": {label: lines for label, lines in steps.items() if lines},
    }


def plan(surveys: Mapping[str, Mapping[str, Any]], group: Sequence[str]) -> dict[str, Any]:
    """Return the `refusals`, and if there are none, the hosts for each action.

    `hosts` begins with the one that creates the cluster, or invites the others and applies the file.
    """
    if errors := [f"{label}: {survey['error']['text']}" for label, survey in surveys.items() if "error" in survey]:
        return {"refusals": errors}
    hosts = [Host(label, surveys[label]) for label in group if surveys.get(label)]
    hosts.sort(key=lambda host: (not host.has_quorum, not host.view, not host.is_node, host.name not in host.listed))
    absent = [label for label in group if not surveys.get(label)]
    for found in (_inventory_mistakes(hosts), _host_conflicts(hosts), _membership_conflicts(hosts, absent)):
        if refusals := list(found):
            return {"refusals": refusals}
    return {"refusals": [], "absent": absent, **_actions(hosts)}


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"heartbeat_ha_plan": plan}
