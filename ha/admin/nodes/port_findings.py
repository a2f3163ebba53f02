# SPDX-License-Identifier: GPL-2.0-or-later
"""Judges what the machines report of their probes, and words the result. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.nodes.requests import Opening, Passage
from ha.admin.setup.plan import Address
from ha.client.errors import ClientError
from ha.lib.errors import Error

Verdict: TypeAlias = Literal["open", "unreachable", "input", "output", "untested"]
"""With "input", the probes were lost on the way to the receiver or in it. With "output", the sender dropped them."""

_RISK = "so the nodes may not see each other on that link, now or later. "
_BETWEEN = "a cloud security group or a device between the nodes"


class Path(Struct, frozen=True):
    """One direction between two nodes on one link. Both addresses have their port."""

    sender: str
    source: Address
    receiver: str
    target: Address

    @property
    def reverse(self) -> Path:
        return Path(self.receiver, self.target, self.sender, self.source)


class Fault(Struct, frozen=True):
    """The packets between one address of a node and these peers are lost for the same reason."""

    verdict: Literal["unreachable", "input", "output"]
    node: str
    address: Address
    """That of the node, with the port to which the lost packets are sent."""
    peers: tuple[str, ...]


def verdict_of(path: Path, passages: Mapping[Path, Passage], *, were_simultaneous: bool) -> Verdict:
    """`passages` has what the sender of each path reports of its own end. A node that did not answer has none."""
    sender, receiver = passages.get(path), passages.get(path.reverse)
    if receiver is not None and receiver.has_arrived:
        return "open"
    ends = [each for each in (sender, receiver) if each is not None]
    if any(each.sending == "unreachable" for each in ends) and not any(each.has_arrived for each in ends):
        return "unreachable"
    if sender is None or receiver is None or sender.obstacle or receiver.obstacle:
        return "untested"
    if sender.sending == "forbidden":
        return "output"
    if sender.sending == "unreachable":
        return "unreachable"
    return "input" if were_simultaneous else "untested"


def faults_in(verdicts: Mapping[Path, Verdict]) -> list[Fault]:
    """Group the paths by the machine to look at. A link that is down in both directions counts once."""
    peers: dict[tuple[Literal["unreachable", "input", "output"], str, Address], list[str]] = {}
    down: set[Path] = set()
    for path, verdict in verdicts.items():
        if verdict == "output":
            own = Address(path.source.host, path.target.port)
            peers.setdefault((verdict, path.sender, own), []).append(path.receiver)
        elif verdict == "input":
            peers.setdefault((verdict, path.receiver, path.target), []).append(path.sender)
        elif verdict == "unreachable" and path.reverse not in down:
            down.add(path)
            peers.setdefault((verdict, path.receiver, path.target), []).append(path.sender)
    return [Fault(*key, tuple(names)) for key, names in peers.items()]


def described(fault: Fault, openings: Sequence[Opening] | None) -> Error:
    """Return the fault's message with its remedy. `openings` is None if the node's firewalls could not be asked."""
    node, host, port, peers = fault.node, fault.address.host, fault.address.port, ", ".join(fault.peers)
    if fault.verdict == "unreachable":
        text = f"the network has no way between {peers} and {node} at {host}, so that link is down. "
        return Error(text, "Check its cables, interfaces and routes, and the order of each node's addresses")
    if fault.verdict == "output":
        text = f"a firewall on {node} drops its own packets to UDP port {port} of {peers}, {_RISK}"
        return Error(text, _running(node, openings) if openings else f"Allow them on {node}")
    return Error(
        f"no packet from {peers} reaches UDP port {port} of {node} at {host}, {_RISK}", remedy_for(node, openings)
    )


def not_joined(
    error: ClientError, running: Sequence[str], apart: Sequence[str], faults: Sequence[Error]
) -> ClientError:
    """Return the error of a wait, for a cluster that has not admitted the nodes `apart`, although they run."""
    text = f"{error.text}\nHeartbeat runs on {', '.join(running)}, but the nodes "
    if not faults:
        remedy = f"To see why, run `ha status` and `ha log show` on {', '.join(apart)}"
        return ClientError(error.code, f"{text}have not formed one cluster. ", remedy)
    lines = (f"{text}do not all see each other:", *map(str, faults))
    return ClientError(error.code, "\n".join(lines)).quoting(each.remedy for each in faults)


def remedy_for(node: str, openings: Sequence[Opening] | None) -> str:
    """Return what to do about packets that do not arrive at the node."""
    if openings is None:
        return f"Open that port in the firewall of {node}, and in {_BETWEEN}"
    if not openings:
        return f"No firewall was found on {node}, so {_BETWEEN} may be the cause: open that port there"
    names = " and ".join(dict.fromkeys(each.firewall for each in openings))
    return f"The cause is {names} on {node}, or else {_BETWEEN}. {_running(node, openings)}"


def _running(node: str, openings: Sequence[Opening]) -> str:
    saving = "" if all(each.is_permanent for each in openings) else ", and save the rule for the next boot"
    return f"Run this on {node}{saving}: {' && '.join(each.command for each in openings)}"
