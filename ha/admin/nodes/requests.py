# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests that a machine serves, and its answers. Each request can be repeated."""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.kit.peers import Peers
from ha.admin.kit.shell import Shell
from ha.admin.node_copy.model import NodeCopy
from ha.admin.setup.plan import Address
from ha.admin.setup.virtualization import MachineKind
from ha.client.process.remote_shell import TIMEOUT_S
from ha.rmd.io.mode import ClusterLayer

Addresses: TypeAlias = tuple[Address, ...]


def peers_of(shell: Shell, wait_s: float = 0) -> Peers:
    """Return the machines' servers, for requests that themselves wait up to `wait_s`."""
    return Peers(shell, "nodes", wait_s + TIMEOUT_S)


class Identity(Struct, frozen=True):
    cluster: str
    node: str


class Network(Struct, frozen=True):
    """The ucast lines of one interface in ha.cf, or one link in corosync.conf."""

    listed: Addresses
    own: Address | None
    """This node's address, which need not be listed. None if the machine has no route to the network."""
    port: int = 0
    """The UDP port of the addresses that have none. 0 if probes cannot test it, and from release 0.4.0."""


class Settings(Struct, frozen=True):
    """What the commands need of a node's ha.cf, corosync.conf and key."""

    identity: Identity
    layer: ClusterLayer
    networks: tuple[Network, ...]
    key: str
    """A digest of the key file."""
    node_ids: dict[str, int] = {}
    rest: str = ""
    """A digest of what must be equal in every corosync.conf, apart from the node that the command changes."""


class Survey(Struct, frozen=True, tag=True):
    """The answer is a Machine. `node` is the node that the command changes."""

    node: str
    addresses: Addresses = ()


class Machine(Struct, frozen=True):
    boot_id: str
    held: Addresses
    """Those of the request's addresses that the machine has."""
    is_running: bool
    files: tuple[str, ...]
    """The files by which it belongs to a cluster. An empty machine has none."""
    newcomer: Identity | None
    """The node that it is becoming, from the beginning of its installation until it has passed its tests."""
    settings: Settings | None
    mistake: str = ""
    """Why there are files but no settings."""
    sends_probes: bool = False
    """It serves SendProbes and AskFirewalls, which release 0.4.0 does not."""
    host_name: str = ""
    """Empty below a root directory, and from release 0.4.0."""
    kind: MachineKind = "physical"


class Route(Struct, frozen=True):
    """This machine's address on a link and another's, both with their port."""

    own: Address
    other: Address


class SendProbes(Struct, frozen=True, tag=True):
    """Send probes to the other machines, which do the same. The answer is a list with a Passage for each route."""

    routes: tuple[Route, ...]
    wait_s: float


Sending: TypeAlias = Literal["sent", "unreachable", "forbidden"]
"""With "unreachable", the network has reported that. With "forbidden", the machine's own firewall has dropped them."""


class Passage(Struct, frozen=True):
    has_arrived: bool
    """A probe of the other machine has reached this one's port."""
    sending: Sending = "sent"
    """What is known of this machine's own probes."""
    obstacle: str = ""
    """Why this machine could not take part."""


Direction: TypeAlias = Literal["input", "output"]


class AskFirewalls(Struct, frozen=True, tag=True):
    """The answer is a list of Opening, for the packets at this address of the machine that go to this port."""

    own: Address
    direction: Direction


class Opening(Struct, frozen=True):
    """The command that opens a port in one firewall."""

    firewall: str
    command: str
    is_permanent: bool


class Inspect(Struct, frozen=True, tag=True):
    """The answer is a list of the reasons why the machine cannot take this copy."""

    layer: ClusterLayer
    copy: NodeCopy


class Install(Struct, frozen=True, tag=True):
    """Give an empty machine a node's files. The answer is a list of notes."""

    identity: Identity
    layer: ClusterLayer
    copy: NodeCopy
    addresses: Addresses
    first_cib: str = ""
    """That of a new cluster. Without it, the node starts in standby, and gets the CIB from the others."""


class Probe(Struct, frozen=True, tag=True):
    """The answer is a list of sentences about the resources of this CIB that are not stopped on the machine."""

    cib: str


class EditHaCf(Struct, frozen=True, tag=True):
    nodes: tuple[str, ...]
    wanted: tuple[Addresses, ...] = ()
    """For each network, the addresses that need a line."""
    unwanted: Addresses = ()
    own: Addresses = ()
    """This node's new addresses."""


class EditCorosync(Struct, frozen=True, tag=True):
    node: str
    node_id: int
    addresses: Addresses | None
    """None removes the node. Without addresses, it only keeps its votes."""


class Reload(Struct, frozen=True, tag=True):
    """Load the changed file: ha.cf on this node, or corosync.conf on all."""


class Start(Struct, frozen=True, tag=True):
    """Start the node unless it runs. With `like`, first enable the units that this copy has."""

    timeout_s: float
    like: NodeCopy | None = None


class Halt(Struct, frozen=True, tag=True):
    """Stop the node and its corosync, and keep both from starting at boot."""

    timeout_s: float


class Hold(Struct, frozen=True, tag=True):
    """Let the node begin every start in standby. The answer is the machine's boot id."""


class Release(Struct, frozen=True, tag=True):
    """Undo Hold. A node that `is_ready` is no longer a newcomer."""

    is_ready: bool


_Examination: TypeAlias = Survey | SendProbes | AskFirewalls | Inspect | Probe
Request: TypeAlias = _Examination | Install | EditHaCf | EditCorosync | Reload | Start | Halt | Hold | Release
