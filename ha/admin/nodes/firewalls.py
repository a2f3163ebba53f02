# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks this machine's firewalls what is in effect, and returns the commands that open a UDP port. It changes nothing.

A packet must pass every firewall, so there may be several. firewalld and ufw keep their rules in nftables or iptables,
and iptables may keep its own in nftables. Only the program that owns the rules is named.

Sources: firewall-cmd(1), ufw(8), iptables(8), libnftables-json(5).
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Collection, Iterator, Mapping
from itertools import pairwise
from pathlib import Path
from typing import Any

from ha.admin.kit.programs import execute
from ha.admin.nodes.requests import Direction, Opening
from ha.admin.setup.own import interface_of
from ha.admin.setup.plan import Address
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.model import links
from ha.heartbeat.model.ha_cf import DEFAULT_PORT

TIMEOUT_S = 10
SERVICE = "heartbeat-ha"
SERVICE_FILE = Path(f"/usr/lib/firewalld/services/{SERVICE}.xml")
SERVICE_PORTS = (DEFAULT_PORT, *range(links.DEFAULT_PORT, links.DEFAULT_PORT + links.MAX_LINKS))
"""The UDP ports in init/heartbeat.firewalld."""
_DROP = "(drop)"
"""Stands among a chain's targets for each verdict that drops or rejects."""


def openings(own: Address, direction: Direction) -> list[Opening]:
    """Return a command for each firewall that can drop packets at this address, with its port. Raises ClientError."""
    found = []
    has_firewalld = _ask("firewall-cmd", "--state") == "running"
    if has_firewalld and direction == "input":
        zone = _ask("firewall-cmd", f"--get-zone-of-interface={interface_of(own)}")
        found.append(of_firewalld(own.port, zone, has_service=SERVICE_FILE.exists()))
    iptables = "ip6tables" if own.is_ipv6 else "iptables"
    rules = _ask(iptables, "-S")
    if _ask("ufw", "status").startswith("Status: active"):
        found.append(of_ufw(own.port, direction))
    elif not has_firewalld:
        found += of_iptables(iptables, rules, own.port, direction)
    if ruleset := _ask("nft", "--json", "--terse", "list", "ruleset"):
        with ClientError.wrapping(ValueError, Exit.PROTOCOL, "invalid output of nft: "):
            found += of_nftables(json.loads(ruleset), own, direction, has_iptables=bool(rules))
    return found


def _ask(program: str, *arguments: str) -> str:
    """Return the program's output, or "" if it is not installed, or answers with a failure such as "not running"."""
    search_path = os.pathsep.join((os.environ.get("PATH", os.defpath), "/usr/sbin", "/sbin"))
    if shutil.which(program, path=search_path) is None:
        return ""
    environment = {**os.environ, "PATH": search_path, "LC_ALL": "C", "LANGUAGE": "C"}
    try:
        done = execute(program, *arguments, timeout_s=TIMEOUT_S, env=environment)
    except subprocess.TimeoutExpired as error:
        raise ClientError(Exit.TIMEOUT, f"{program} did not answer within {TIMEOUT_S} s") from error
    return "" if done.returncode else done.stdout.strip()


def of_firewalld(port: int, zone: str, *, has_service: bool) -> Opening:
    """Without a `zone`, the interface is in the default one."""
    change = f"firewall-cmd --permanent --zone={shlex.quote(zone)}" if zone else "firewall-cmd --permanent"
    if has_service and port in SERVICE_PORTS:
        # firewalld knows the service of a package that has just been installed only after a reload.
        change = f"firewall-cmd --reload && {change} --add-service={SERVICE}"
    else:
        change = f"{change} --add-port={port}/udp"
    return Opening("firewalld", f"{change} && firewall-cmd --reload", is_permanent=True)


def of_ufw(port: int, direction: Direction) -> Opening:
    allow = "allow" if direction == "input" else "allow out"
    return Opening("ufw", f"ufw {allow} {port}/udp", is_permanent=True)


def of_iptables(program: str, rules: str, port: int, direction: Direction) -> list[Opening]:
    """`rules` is the output of `iptables -S`."""
    targets: dict[str, list[str]] = {}
    for words in (line.split() for line in rules.splitlines() if line.startswith(("-P ", "-A "))):
        jumps = [target for option, target in pairwise(words) if option in ("-j", "-g")]
        for target in words[2:] if words[0] == "-P" else jumps:
            targets.setdefault(words[1], []).append(_DROP if target in ("DROP", "REJECT") else target)
    chain = direction.upper()
    if not _can_drop(chain, targets):
        return []
    return [Opening("iptables", f"{program} -I {chain} -p udp --dport {port} -j ACCEPT", is_permanent=False)]


def of_nftables(ruleset: Mapping[str, Any], own: Address, direction: Direction, *, has_iptables: bool) -> list[Opening]:
    """`ruleset` is the output of `nft --json list ruleset`. Each base chain that can drop gets a command."""
    found, family = [], "ip6" if own.is_ipv6 else "ip"
    for chain in (each["chain"] for each in ruleset["nftables"] if "chain" in each):
        table, name = (chain["family"], chain["table"]), chain["name"]
        if chain.get("hook") != direction or chain["family"] not in (family, "inet"):
            continue
        if chain["table"] == "firewalld" or (has_iptables and (*table, name) == (family, "filter", direction.upper())):
            continue
        if chain.get("policy") == "drop" or _can_drop(name, _targets_in(ruleset, table)):
            command = f"nft insert rule {shlex.join((*table, name))} udp dport {own.port} accept"
            found.append(Opening("nftables", command, is_permanent=False))
    return found


def _targets_in(ruleset: Mapping[str, Any], table: tuple[str, str]) -> dict[str, list[str]]:
    targets: dict[str, list[str]] = {}
    for rule in (each["rule"] for each in ruleset["nftables"] if "rule" in each):
        if (rule["family"], rule["table"]) == table:
            targets.setdefault(rule["chain"], []).extend(_verdicts(rule["expr"]))
    return targets


def _verdicts(expression: object) -> Iterator[str]:
    """Yield the targets in a part of a rule of nftables, which may be nested in a verdict map."""
    match expression:
        case {"drop": _} | {"reject": _}:
            yield _DROP
        case {"jump": {"target": target}} | {"goto": {"target": target}}:
            yield target
        case dict():
            yield from _verdicts(list(expression.values()))
        case list():
            for each in expression:
                yield from _verdicts(each)


def _can_drop(chain: str, targets: Mapping[str, Collection[str]]) -> bool:
    """Return True if the chain, or one that it leads to, drops any packet. The kernel allows no loop of chains."""
    return any(each == _DROP or _can_drop(each, targets) for each in targets.get(chain, ()))
