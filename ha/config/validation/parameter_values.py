# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the values of agents' parameters: addresses, and the types that the metadata declares.

Only the agent knows what it accepts, and metadata is often inexact. So these findings are warnings.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from ha.cib.language.required_links import ADDRESS_PARAMETERS
from ha.cib.language.value_types import NUMBER
from ha.cib.language.values import boolean
from ha.config.agents import Agent, Catalog, Parameter
from ha.config.spelling import nearest
from ha.config.validation.characters import hidden_characters
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Pair, Tree, label
from ha.lib.masking import is_secret_name
from ha.runner.secrets import MAGIC

Address = ipaddress.IPv4Address | ipaddress.IPv6Address


def address_parameter(agent: Agent) -> str | None:
    return ADDRESS_PARAMETERS.get(agent.type) if agent.agent_class == "ocf" else None


def parse_address(text: str) -> Address | None:
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None


def parameter_value_findings(tree: Tree, catalog: Catalog) -> Iterator[Finding]:
    """Yield a warning for each parameter whose value its agent will probably reject or misread."""
    for resource in tree.resources:
        if (agent := tree.agent_of(resource)) is None:
            continue
        metadata = catalog.known_metadata(agent)
        declared = {each.name: each for each in metadata.parameters}
        address = address_parameter(agent)
        for pair in tree.pairs(resource, PARAMETERS):
            if pair.value in ("", MAGIC, "#default") or hidden_characters(pair.value):
                continue
            if pair.name == address:
                yield from _address(label(resource), pair)
            elif address is not None and pair.name == "cidr_netmask":
                ip = parse_address(tree.values(resource, PARAMETERS).get(address, ""))
                yield from _netmask(label(resource), pair, agent, 128 if ip is None else ip.max_prefixlen)
            elif pair.name in declared and not is_secret_name(pair.name, metadata.secret_parameters):
                yield from _typed(label(resource), pair, agent, declared[pair.name])


def _address(resource: str, pair: Pair) -> Iterator[Finding]:
    address, slash, prefix = pair.value.partition("/")
    if parse_address(address) is None:
        text = f"{pair.name}={pair.value} is not an IP address, so the resource will not start"
        yield _finding(resource, pair, text, "write one address, such as 192.0.2.100 or 2001:db8::100")
    elif slash:
        text = f"{pair.name}={pair.value} has a prefix length, which the agent does not accept there"
        yield _finding(resource, pair, text, f"write {pair.name}={address} and cidr_netmask={prefix or 24}")


def _netmask(resource: str, pair: Pair, agent: Agent, bits: int) -> Iterator[Finding]:
    is_length = re.fullmatch("[0-9]{1,3}", pair.value) is not None and 0 < int(pair.value) <= bits
    # Only the agents of resource-agents also take a mask such as 255.255.255.0.
    is_mask = agent.type != "Address" and isinstance(parse_address(pair.value), ipaddress.IPv4Address)
    if not is_length and not is_mask:
        text = f"cidr_netmask={pair.value} is not a prefix length, so the resource will not start"
        yield _finding(resource, pair, text, f"write a number from 1 to {bits}, such as 24")


def _typed(resource: str, pair: Pair, agent: Agent, parameter: Parameter) -> Iterator[Finding]:
    expected = _expected(parameter, pair.value)
    is_type_reliable = not parameter.default or not _expected(parameter, parameter.default)
    words = re.findall(r"[\w-]+", f"{parameter.summary} {parameter.description}".lower()) if expected else ()
    if expected and is_type_reliable and pair.value.lower() not in words:  # Filesystem describes the boolean "safe"
        text = f"the value of {pair.name} is not {expected}, as {agent} expects"
        remedy = f"correct it; see: ha agent describe {agent}"
        yield _finding(resource, pair, text, remedy, nearest(pair.value, parameter.choices))


def _expected(parameter: Parameter, value: str) -> str:
    """Return the valid values in words if `value` is not among them, or else ""."""
    if parameter.type == "boolean" and boolean(value) is None:
        return "true or false"
    if parameter.type == "integer" and not NUMBER.accepts(value):
        return "a number"
    if parameter.type == "select" and parameter.choices and value.lower() not in map(str.lower, parameter.choices):
        return f"one of {', '.join(parameter.choices)}"
    return ""


def _finding(resource: str, pair: Pair, text: str, remedy: str, suggestion: str = "") -> Finding:
    return Finding(
        "warning", "parameter-value", resource, pair.name, f"resource {resource}: {text}", suggestion, pair.value,
        pair.id, remedy=remedy,
    )  # fmt: skip
