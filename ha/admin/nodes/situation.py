# SPDX-License-Identifier: GPL-2.0-or-later
"""What a command has found, and the refusals and warnings that follow from it. The methods change nothing."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from ipaddress import ip_address
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.kit.lock import OPTIONAL_TIMEOUT_S
from ha.admin.kit.peers import refuse
from ha.admin.kit.shell import Shell
from ha.admin.nodes.facts import Facts
from ha.admin.nodes.port_test import Link
from ha.admin.nodes.requests import Addresses, Identity, Machine, Settings, Survey, peers_of
from ha.admin.setup import plan
from ha.admin.setup.plan import Address
from ha.client.check.host_name import swapped_name
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit

Role: TypeAlias = Literal["empty", "newcomer", "node", "other"]
"""What a machine is: without a cluster, partly or newly installed by these commands, the node itself, or none of it."""


class Situation(Struct, frozen=True):
    node: str
    """The node that the command changes."""
    own: str
    facts: Facts
    others: dict[str, Settings]
    """Those of the other nodes that are online, which include `own`."""

    @property
    def settings(self) -> Settings:
        return self.others[self.own]

    @property
    def identity(self) -> Identity:
        return Identity(self.settings.identity.cluster, self.node)

    @property
    def is_corosync(self) -> bool:
        return self.settings.layer == "corosync"

    @property
    def absent(self) -> list[str]:
        """The other nodes that are not online."""
        return sorted(self.facts.votes.keys() - self.others.keys() - {self.node})

    # Addresses -------------------------------------------------------------------------------------------------------

    def listed(self) -> set[Address]:
        return {address for each in self.others.values() for network in each.networks for address in network.listed}

    def taken(self) -> list[Addresses]:
        """Return, for each network, the addresses of the other online nodes."""
        networks = zip(*(each.networks for each in self.others.values()), strict=True)
        return [tuple(each.own for each in network if each.own) for network in networks]

    def spare(self) -> list[Addresses]:
        """Return, for each network, the listed addresses that no other online node has. The node's is among them."""
        networks = zip(*(each.networks for each in self.others.values()), strict=True)
        listed = (dict.fromkeys(address for each in network for address in each.listed) for network in networks)
        return [tuple(x for x in each if x not in taken) for each, taken in zip(listed, self.taken(), strict=True)]

    def outdated(self, wanted: Addresses = ()) -> Addresses:
        """Return the node's former addresses, or none if they cannot be told from those of other nodes.

        That is so while a node is offline, or if one is reached at an address that it does not have, as behind NAT.
        """
        listed = self.listed()
        if self.absent or any(x.own not in listed for each in self.others.values() for x in each.networks):
            return ()
        return tuple(address for each in self.spare() for address in each if address not in wanted)

    def links(self, addresses: Addresses) -> list[Link]:
        """Return the links between the other online nodes and the node at these addresses, as probes can test them."""
        links: list[Link] = []
        listed = self.listed()
        for number, (network, address) in enumerate(zip(self.settings.networks, addresses, strict=False)):
            if network.port:
                # A node whose own address is not listed may be behind NAT, where probes to that address get lost.
                owns = ((name, each.networks[number].own) for name, each in self.others.items())
                ends = {name: own if own in listed else None for name, own in owns} | {self.node: address}
                links.append({name: end and end.with_port(network.port) for name, end in ends.items()})
        return links

    def require_fitting(self, addresses: Addresses) -> None:
        """Raise ClientError unless the node can have these addresses."""
        networks = self.settings.networks
        if networks and len(addresses) != len(networks):
            form = f"{self.node}={','.join(['ADDRESS'] * len(networks))}"
            raise plan.PlanError(f"the cluster has {len(networks)} network{'s' * (len(networks) > 1)}: ", f"say {form}")
        if self.is_corosync and any(each.port for each in addresses):
            raise plan.PlanError("corosync uses the same port on every node: ", "leave it out")
        for name, settings in self.others.items():
            for address, own in zip(addresses, (each.own for each in settings.networks), strict=False):
                if own is not None:
                    plan.check_nodes([plan.Node(name, (own,)), plan.Node(self.node, (address,))])

    # The machine -----------------------------------------------------------------------------------------------------

    def role_of(self, machine: Machine) -> Role:
        if machine.newcomer is not None:
            return "newcomer" if machine.newcomer == self.identity else "other"
        if not machine.files and not machine.is_running:
            return "empty"
        return "node" if self.has_keys(machine) else "other"

    def has_keys(self, machine: Machine) -> bool:
        """Return True if the machine is this node, and has the keys that the cluster uses now."""
        found = machine.settings
        return found is not None and (found.identity, found.key) == (self.identity, self.settings.key)

    # Refusals --------------------------------------------------------------------------------------------------------

    def require_quorum(self) -> None:
        reasons = [] if self.facts.has_quorum else ["the cluster has no quorum"]
        refuse(Exit.QUORUM, reasons, "Start the missing nodes, or see: ha membership go-on-without --help")

    def require_all_online(self) -> None:
        reasons = [f"{name} is offline, and would not learn of the change" for name in self.absent]
        refuse(Exit.UNSAFE, reasons, "Start it, or first use `ha cluster replace-node` or `ha cluster remove-node`")

    def require_down(self) -> None:
        reasons = [] if self.node in self.facts.down else [f"{self.node} is not fenced, and may still run resources"]
        remedy = f"Wait for its fencing, or make sure that it is off and run: ha fencing confirm {self.node}"
        refuse(Exit.UNSAFE, reasons, remedy)

    def require_device_vote(self) -> None:
        refuse(Exit.UNSAFE, self.facts.device_obstacles, "Without that vote, the change could cost quorum")

    def require_equal_keys(self) -> None:
        """Raise ClientError if a reload would give the nodes' corosync different keys."""
        differing = [name for name, each in self.others.items() if self.is_corosync and each.key != self.settings.key]
        reasons = [f"corosync's key file differs between {self.own} and {name}" for name in differing]
        refuse(Exit.CONFIGURATION, reasons, "Run: ha keys rotate")

    # The former machine ----------------------------------------------------------------------------------------------

    @property
    def why_no_rotation(self) -> str:
        if self.absent:
            return f"{', '.join(self.absent)} could not return with the former keys"
        return self.facts.why_no_rotation

    def risks_of_return(self) -> Iterator[str]:
        """Yield a sentence for each way in which the node's former machine could do harm if it returns."""
        machine, facts = f"the former machine of {self.node}", self.facts
        if why := self.why_no_rotation:
            yield f"{machine} keeps valid keys, and could join again. They cannot be changed, because {why}"
        if facts.runs_without_quorum:
            yield f"{machine} could run resources alone, because of {facts.runs_without_quorum}"
        if facts.was_forced:
            yield f"{machine} could run resources if it had quorum last, because quorum has once been forced"
        if facts.has_quorum_device:
            yield f"{machine} still has the certificate for the quorum device, and could take its vote"


def find_situation(shell: Shell, facts: Facts, node: str) -> Situation:
    """Ask the other online nodes for their settings. Raises ClientError unless those are valid and fit together."""
    if node == shell.own and node in facts.votes:
        other = min(facts.online - {node}, default="")
        remedy = f"run it on {other}" if other else "for a single node, see docs/howto/nodes.md"
        raise ClientError(Exit.USAGE, f"this is {node}, and the command works only on another online node: ", remedy)
    found = peers_of(shell).ask_all(dict.fromkeys(sorted(facts.online - {node}), Survey(node)), Machine)
    mistakes = [
        f"on {name}: {each.mistake or 'there is no cluster'}" for name, each in found.items() if not each.settings
    ]
    refuse(Exit.CONFIGURATION, mistakes, "Correct that, and run the command again")
    others = {name: each.settings for name, each in found.items() if each.settings}
    own = others[shell.own]
    strangers = {name: x.identity for name, x in others.items() if x.identity != Identity(own.identity.cluster, name)}
    reasons = [f"the name {name} leads to node {x.node} of cluster {x.cluster}" for name, x in strangers.items()]
    refuse(Exit.CONFIGURATION, reasons, "Correct that name in DNS or /etc/hosts")
    what = "corosync.conf differs" if own.layer == "corosync" else "the number of ucast networks in ha.cf differs"
    differing = [name for name, x in others.items() if (x.rest, len(x.networks)) != (own.rest, len(own.networks))]
    refuse(Exit.CONFIGURATION, [f"{what} between {shell.own} and {name}" for name in differing], "Make it the same")
    return Situation(node, shell.own, facts, others)


def find_machine(shell: Shell, node: str, candidates: Sequence[Addresses]) -> tuple[Machine, Addresses]:
    """Return the machine that has one of the `candidates` of each network, and those addresses.

    It is tried by the node's name, and then by its address, which `shell` uses from then on. Raises ClientError.
    """
    request = Survey(node, tuple(address for each in candidates for address in each))

    def ask() -> tuple[Machine, Addresses]:
        machine = peers_of(shell).ask(node, request, Machine)
        held = [[address for address in each if address in machine.held] for each in candidates]
        for lacking in (each for each, found in zip(candidates, held, strict=True) if not found):
            text = f"the machine {node} lacks the address {' or '.join(map(str, lacking))}. Nothing was changed. "
            raise ClientError(Exit.UNSATISFIED, text, "Give it that address first, or name another as NAME=ADDRESS")
        return machine, tuple(each[0] for each in held)

    if not candidates or len(candidates[0]) != 1 or ip_address(candidates[0][0].host).is_loopback:
        return ask()
    try:
        try_login(shell, node)
        return ask()
    except ClientError as by_name:
        shell.hosts[node] = candidates[0][0].host
        try:
            return ask()
        except ClientError as by_address:
            del shell.hosts[node]
            if by_name.code != Exit.UNAVAILABLE:
                raise by_name from by_address
            text = f"{by_name}\nBy its address {candidates[0][0].host}: {by_address}"
            raise caused_by([by_name, by_address], text) from by_address


def try_login(shell: Shell, node: str) -> None:
    """Raise ClientError soon if the node's name leads to a machine that is off, for which ssh may wait long."""
    shell.run(node, "true", timeout_s=OPTIONAL_TIMEOUT_S)


def name_warnings(node: str, machine: Machine, nodes: Collection[str]) -> list[str]:
    """Return a warning if the machine that is to be the node has the name of another of the `nodes`."""
    return [f"{each.text}; {each.remedy}" for each in swapped_name(node, machine.host_name, nodes)]


def occupied(node: str, machine: Machine) -> ClientError:
    """Return the refusal of a machine that is not empty."""
    owner = machine.newcomer or (machine.settings and machine.settings.identity)
    if owner and owner.node != node and machine.is_running:
        text = f"the name or address of {node} leads to the running node {owner.node} of cluster {owner.cluster}. "
        remedy = f"Name {node}'s own fixed address. If you mean that machine, first remove it from its cluster"
        return ClientError(Exit.EXISTS, f"{text}Nothing was changed. ", remedy)
    what = f"node {owner.node} of cluster {owner.cluster}" if owner else ", ".join(machine.files) or "a running cluster"
    text = f"the machine {node} is not empty: it has {what}. Nothing was changed. "
    return ClientError(Exit.EXISTS, text, "To empty it, run there: ha cluster destroy")
