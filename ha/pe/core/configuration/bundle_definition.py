# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates the definitions that a bundle implies: a container and an address per replica, and a clone of its
primitive.

The generated ids, parameters and paths appear in the operation history and its digests, so they must equal Pacemaker's.
See "Bundles" in Pacemaker Explained.
"""

from __future__ import annotations

import copy
import re

from ha.cib.language.digits import number
from ha.cib.language.element import Element, add, children
from ha.cib.language.values import boolean, integer_at_least

REMOTE_PORT = "3121"
REMOTE_KEY = "/etc/pacemaker/authkey"
LOG_FOLDER = "/var/log/pacemaker/bundles"
REMOTE_DAEMON = "/usr/sbin/pacemaker-remoted"
_AGENTS = ("docker", "podman")


class Mount:
    __slots__ = ("options", "own_folder", "source", "target")

    def __init__(self, source: str, target: str, options: str | None = None, own_folder: bool = False) -> None:
        self.source = source
        self.target = target
        self.options = options
        self.own_folder = own_folder


class BundleDefinition:
    """The settings of a bundle. `prefix` is its id, and `unique` is True if replicas-per-host is greater than 1."""

    __slots__ = (
        "add_host", "agent", "control_port", "element", "host_interface", "host_netmask", "host_options", "image",
        "ip_range_start", "mounts", "network", "options", "ports", "prefix", "promoted_max", "replicas",
        "replicas_per_host", "run_command", "unique",
    )  # fmt: skip

    def __init__(self, element: Element, container: Element) -> None:
        self.element = element
        self.prefix = element.get("id") or ""
        self.agent = str(container.tag)
        self.image = container.get("image")
        self.run_command = container.get("run-command")
        self.options = container.get("options")
        self.network = container.get("network")
        self.promoted_max = integer_at_least(container.get("promoted-max", container.get("masters", "")), 0)
        replicas = container.get("replicas")
        if replicas is None and self.promoted_max > 0:
            self.replicas = self.promoted_max
        else:
            self.replicas = integer_at_least(replicas, 1)
        self.replicas_per_host = integer_at_least(container.get("replicas-per-host"), 1)
        self.unique = self.replicas_per_host > 1
        self.ip_range_start: str | None = None
        self.host_netmask: str | None = None
        self.host_interface: str | None = None
        self.control_port: str | None = None
        self.add_host = True
        self.ports: list[tuple[str, str]] = []
        self.mounts: list[Mount] = []
        self.host_options = ""

    @property
    def has_valid_network(self) -> bool:
        """True if the bundle has an address range or a control port, which the cluster needs to connect to it."""
        return bool(self.ip_range_start or self.control_port)


def read_definition(element: Element) -> BundleDefinition | None:
    """Return the settings of a bundle element, or None if it has neither a docker nor a podman element."""
    container = next((child for child in element if child.tag in _AGENTS), None)
    if container is None:
        return None
    result = BundleDefinition(element, container)
    _read_network(result, element.find("network"))
    _read_storage(result, element.find("storage"))
    if result.control_port and not result.ip_range_start:
        # The replicas use the host's address and the same port, so only one fits on each host.
        result.replicas_per_host = 1
    return result


def _read_network(result: BundleDefinition, network: Element | None) -> None:
    if network is None:
        return
    result.ip_range_start = network.get("ip-range-start")
    result.host_netmask = network.get("host-netmask")
    result.host_interface = network.get("host-interface")
    result.control_port = network.get("control-port")
    result.add_host = boolean(network.get("add-host")) is not False
    for mapping in children(network, "port-mapping"):
        port, target = mapping.get("port"), mapping.get("internal-port")
        if port is None:
            port, target = mapping.get("range"), None
        if port:
            result.ports.append((port, target or port))


def _read_storage(result: BundleDefinition, storage: Element | None) -> None:
    if storage is None:
        return
    for mapping in children(storage, "storage-mapping"):
        source, own_folder = mapping.get("source-dir"), False
        if source is None:
            source, own_folder = mapping.get("source-dir-root"), True
        target = mapping.get("target-dir")
        if source and target:
            result.mounts.append(Mount(source, target, mapping.get("options"), own_folder))


def add_implied_mounts(definition: BundleDefinition) -> None:
    """Add what pacemaker-remoted needs inside the container: mounts for its key and its logs, and its port mapping."""
    has_log = any(mount.target == "/var/log" for mount in definition.mounts)
    definition.mounts.append(Mount(REMOTE_KEY, REMOTE_KEY))
    if not has_log:
        definition.mounts.append(Mount(LOG_FOLDER, "/var/log", None, True))
    port = definition.control_port or REMOTE_PORT
    definition.ports.append((port, port))


# Elements ----------------------------------------------------------------------------------------------------------


def _pairs(parent: Element, tag: str, id: str, values: dict[str, str | None]) -> None:
    block = add(parent, tag, {"id": id})
    for name, value in values.items():
        if value is not None:
            add(block, "nvpair", {"id": f"{id}-{name}", "name": name, "value": value})


def _primitive(definition: BundleDefinition, id: str, kind: str) -> Element:
    agent = {"provider": "heartbeat", "type": kind, "class": "ocf"}
    return definition.element.makeelement("primitive", {"id": _as_id(id), **agent})


def _monitor(element: Element) -> None:
    operations = add(element, "operations", {})
    add(operations, "op", {"id": f"{element.get('id')}-monitor-60s", "interval": "60s", "name": "monitor"})


def _as_id(text: str) -> str:
    return re.sub(r"[^A-Za-z0-9._-]", ".", text)


def clone_definition(definition: BundleDefinition, primitive: Element) -> Element:
    """Return the XML definition of the clone whose instances run inside the bundle's containers."""
    suffix = "master" if definition.promoted_max > 0 else "clone"
    element = definition.element.makeelement("clone", {"id": f"{definition.prefix}-{suffix}"})
    values: dict[str, str | None] = {
        "ordered": "true",
        "clone-max": str(definition.replicas),
        "clone-node-max": str(definition.replicas_per_host),
        "globally-unique": "true" if definition.replicas_per_host > 1 else "false",
    }
    if definition.promoted_max:
        values["promotable"] = "true"
        values["promoted-max"] = str(definition.promoted_max)
    _pairs(element, "meta_attributes", f"{definition.prefix}-clone-meta", values)
    element.append(copy.deepcopy(primitive))
    return element


def next_address(address: str) -> str | None:
    """Return the IPv4 address after this one, or None if the address is invalid or the usable range is exhausted."""
    match = re.match(r"(\d+)\.(\d+)\.(\d+)\.(\d+)", address)
    if match is None:
        return None
    one, two, three, four = (number(part) for part in match.groups())
    if three > 253:
        return None
    if four > 253:
        three, four = three + 1, 1
    else:
        four += 1
    return f"{one}.{two}.{three}.{four}"


def host_entry(definition: BundleDefinition, number: int, address: str) -> str:
    """Return the container option that lets the other replicas resolve this replica's host name."""
    if definition.add_host:
        return f" --add-host={definition.prefix}-{number}:{address}"
    return f" --hosts-entry={address}={definition.prefix}-{number}"


def container_definition(definition: BundleDefinition, number: int, address: str | None, has_child: bool) -> Element:
    """Return the XML definition of the primitive that runs one replica's container."""
    prefix = definition.prefix
    element = _primitive(definition, f"{prefix}-{definition.agent}-{number}", definition.agent)
    options, folders = _run_options(definition, number, address)
    command = definition.run_command
    if command is None and has_child:
        command = REMOTE_DAEMON
    _pairs(
        element,
        "instance_attributes",
        f"{prefix}-attributes-{number}",
        {
            "image": definition.image,
            "allow_pull": "true",
            "force_kill": "false",
            "reuse": "false",
            "run_opts": options,
            "mount_points": ",".join(folders),
            "run_cmd": command,
            "monitor_cmd": "/bin/true",
        },
    )
    _monitor(element)
    return element


def _run_options(definition: BundleDefinition, number: int, address: str | None) -> tuple[str, list[str]]:
    prefix = definition.prefix
    parts: list[str] = []
    if definition.agent == "docker":
        parts.append(" --restart=no")
    if definition.ip_range_start is not None:
        parts.append(f" -h {prefix}-{number}")
    parts.append(" -e PCMK_stderr=1")
    if definition.network is not None:
        parts.append(f" --net={definition.network}")
    parts.append(f" -e PCMK_remote_port={definition.control_port or REMOTE_PORT}")
    folders: list[str] = []
    for mount in definition.mounts:
        source = mount.source
        if mount.own_folder:
            source = f"{mount.source}/{prefix}-{number}"
            folders.append(source)
        parts.append(f" -v {source}:{mount.target}" + (f":{mount.options}" if mount.options is not None else ""))
    for port, target in definition.ports:
        if address is not None:
            parts.append(f" -p {address}:{port}:{target}")
        elif definition.network != "host":
            parts.append(f" -p {port}:{target}")
    if definition.options is not None:
        parts.append(f" {definition.options}")
    parts.append(f" {definition.host_options}")
    return "".join(parts), folders


def address_definition(definition: BundleDefinition, number: int, address: str) -> Element:
    """Return the XML definition of the IPaddr2 primitive for one replica's address."""
    element = _primitive(definition, f"{definition.prefix}-ip-{address}", "IPaddr2")
    _pairs(
        element,
        "instance_attributes",
        f"{definition.prefix}-attributes-{number}",
        {"ip": address, "nic": definition.host_interface, "cidr_netmask": definition.host_netmask or "32"},
    )
    _monitor(element)
    return element
