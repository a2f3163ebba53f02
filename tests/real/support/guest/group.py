# SPDX-License-Identifier: GPL-2.0-or-later
"""Guests with a shared disk, a network from which the test can cut one off, and a power switch that all can use.

The network is a relay between UDP ports on the host's loopback. Commands and the power switch use the serial
consoles, so they still work during a partition.
"""

from __future__ import annotations

import contextlib
import itertools
import select
import shlex
import socket
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from tests.real.support.guest import machine

ADDRESSES = {"n1": "10.0.3.1", "n2": "10.0.3.2", "n3": "10.0.3.3"}
FENCE_AGENT = "fence_guest"
TIMEOUT_S = 5_400
COMMAND_TIMEOUT_S = 1_200
POLL_S = 0.1

SCRIPT = """\
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
hostname {node}
cat >/usr/sbin/{agent} <<'END'
#!/bin/sh
while IFS== read -r name value; do
    case $name in action) action=$value ;; port | plug) target=$value ;; esac
done
case $action in
metadata) echo '<resource-agent name="{agent}"><parameters><parameter name="port"/></parameters><actions>
    <action name="off"/><action name="reboot"/><action name="monitor"/></actions></resource-agent>' ;;
off | reboot) echo "MARK fence $target" >/dev/ttyS0; until [ -e /run/off-$target ]; do sleep 1; done ;;
esac
END
chmod +x /usr/sbin/{agent}
run() {{
    (eval "$2") </dev/null >/run/output-$1 2>&1
    code=$?
    grep '' /run/output-$1 | sed "s/^/OUTPUT $1 /"
    say "ended $1 $code"
}}
say ready
while read -r order; do eval "$order" & done
"""


class Group:
    """Running guests. `fencings` lists the (executor, target) of each call of the fence agent."""

    def __init__(self, guests: dict[str, machine.Guest], plugs: dict[socket.socket, str]) -> None:
        self.guests = guests
        self.fencings: list[tuple[str, str]] = []
        self.cut_off = ""
        """The guest whose frames are dropped, in both directions."""
        self._plugs = plugs
        self._numbers = itertools.count()

    def start(self, node: str, command: str) -> int:
        """Start a shell command in a guest, and return its number for `finish`."""
        number = next(self._numbers)
        escaped = shlex.quote(command.replace("\\", "\\\\").replace("\n", "\\n"))
        self.guests[node].order(f'run {number} "$(printf %b {escaped})"')
        return number

    def finish(self, node: str, number: int) -> str:
        """Wait for a command, and return its output. Raises AssertionError if it fails."""
        guest, ended, prefix = self.guests[node], f"ended {number} ", f"OUTPUT {number} "
        guest.await_condition(
            lambda: any(mark.startswith(ended) for _, mark in guest.marks),
            f"command {number} ends on {node}",
            COMMAND_TIMEOUT_S,
        )
        output = "\n".join(line.removeprefix(prefix) for line in guest.console if line.startswith(prefix))
        assert guest.said(f"{ended}0"), f"a command failed on {node}:\n{output}"
        return output

    def run(self, node: str, command: str) -> str:
        return self.finish(node, self.start(node, command))

    def run_on_all(self, command: str) -> list[str]:
        numbers = {node: self.start(node, command) for node in self.guests}
        return [self.finish(node, number) for node, number in numbers.items()]

    def serve(self, stop: threading.Event) -> None:
        """Relay the guests' frames and serve their fence agents until `stop` is set."""
        senders: dict[socket.socket, tuple[str, int]] = {}
        while not stop.is_set():
            for plug in select.select(list(self._plugs), [], [], POLL_S)[0]:
                frame, senders[plug] = plug.recvfrom(65_536)
                for other, address in senders.items():
                    if other is not plug and self.cut_off not in (self._plugs[plug], self._plugs[other]):
                        other.sendto(frame, address)
            for node in self.guests:
                self._serve_fence_agent(node)

    def _serve_fence_agent(self, node: str) -> None:
        guest = self.guests[node]
        targets = [mark.removeprefix("fence ") for _, mark in guest.marks if mark.startswith("fence ")]
        for target in targets[sum(executor == node for executor, _ in self.fencings) :]:
            self.fencings.append((node, target))
            self.guests[target].cut_power()
            if not guest.ended_at:
                guest.order(f"touch /run/off-{target}")


@contextlib.contextmanager
def running(folder: Path, nodes: tuple[str, ...], disk: Path, plan: machine.Plan) -> Iterator[Group]:
    """Boot a guest for each node, with `disk` as /dev/vda. Skip the test if no guest can run here."""
    with contextlib.ExitStack() as stack:
        guests, plugs = {}, {}
        for index, node in enumerate(nodes, 1):
            plug = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            plug.bind(("127.0.0.1", 0))
            plugs[plug] = node
            network = (
                "-netdev", f"socket,id=cable,udp=127.0.0.1:{plug.getsockname()[1]},localaddr=127.0.0.1:0",
                "-device", f"virtio-net-pci,netdev=cable,romfile=,mac=52:54:00:00:03:0{index}",
            )  # fmt: skip
            own = replace(
                plan, drivers=("virtio_net", "virtio_blk", *plan.drivers), address=ADDRESSES[node],
                timeout_s=TIMEOUT_S, qemu_arguments=(*machine.shared_disk(disk), *network, *plan.qemu_arguments),
            )  # fmt: skip
            (folder / node).mkdir()
            script = SCRIPT.format(node=node, agent=FENCE_AGENT)
            guests[node] = stack.enter_context(machine.running(folder / node, script, own))
        group, stop = Group(guests, plugs), threading.Event()
        server = threading.Thread(target=group.serve, args=(stop,))
        server.start()
        stack.callback(server.join)
        stack.callback(stop.set)
        for guest in guests.values():
            guest.await_mark("ready")
        yield group
