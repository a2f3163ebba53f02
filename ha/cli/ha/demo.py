# SPDX-License-Identifier: GPL-2.0-or-later
"""`make demo`: a failover on this machine, explained for someone who has never seen a cluster."""

from __future__ import annotations

import contextlib
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from ha.cli.render import terminal
from ha.playground import cluster, control
from ha.playground.layout import Layout, PlaygroundError
from ha.root import shipped

ADDRESS = "127.0.0.77"
DEFAULT_PORT = 8377
EXAMPLE = "web-page.yaml"
FETCH_TIMEOUT_S = 0.5
RECOVER_TIMEOUT_S = 30
SHOWN_PHASES = ("loss-seen", "fencing", "fenced", "start-ordered")


def run(port: int) -> None:
    """Run the demonstration on a playground of its own. Raises PlaygroundError."""
    check_port_free(port)
    terminal.line("A cluster keeps a service running when the machine that it runs on fails.", hang=0)
    with tempfile.TemporaryDirectory(prefix="ha-demo-", dir="/tmp") as folder:
        step("1. Start a cluster", "Its three machines, called nodes, are simulated by processes on this computer.")
        place = cluster.up(Path(folder) / "d", 3, "default", lambda _: None)
        try:
            result(f"Nodes {', '.join(place.nodes)} are up and watch each other.")
            show(place, port)
        finally:
            with contextlib.suppress(PlaygroundError):
                control.order(place, "quit")
    step("Try it yourself", "The demonstration's cluster is gone. This starts one that stays:")
    terminal.line(f"ha playground up --cib {shipped('docs/examples') / EXAMPLE}", indent=4)
    terminal.line("Add --web for a console in your browser, with buttons to power nodes off.", hang=0)


def show(place: Layout, port: int) -> None:
    url, first = f"http://{ADDRESS}:{port}/", place.nodes[0]
    step("2. Describe the service", f"The things that a cluster runs are called resources. This is {EXAMPLE}:")
    text = example(port)
    (Path(place.folder) / EXAMPLE).write_text(text)
    for line in text.splitlines():
        terminal.line(line, indent=4)

    step("3. Apply the file", "The cluster shows its plan, chooses a node and starts the resources there.")
    command(place, first, f"ha apply {EXAMPLE}")
    home = await_served(url)
    result(f"{url} is served by {home}.")

    step(
        f"4. Cut the power of {home}",
        f"The other nodes stop hearing from {home}. It might only be hung or disconnected, so they first switch it off "
        "to be sure; this is called fencing. Then they start the service on another node: a failover.",
    )
    failed_at = time.time()
    control.order(place, f"off {home}")
    new_home = await_served(url, not_by=home)
    back_ms = (time.time() - failed_at) * 1000
    cluster.await_cluster(place, tuple(n for n in place.nodes if n != home))
    show_phases(place, new_home, failed_at)
    result(f"{url} is served by {new_home}, {back_ms:.0f} ms after the power failed.")

    step(f"5. Switch {home} on again", "It rejoins. The service stays where it is, as a move would interrupt it.")
    control.order(place, f"on {home}")
    cluster.await_cluster(place, place.nodes)
    command(place, home, "ha status")

    step(f"6. Take {new_home} out for maintenance", "A node in standby hands its resources over to the others.")
    command(place, new_home, f"ha node standby {new_home}")
    result(f"{url} is served by {await_served(url, not_by=new_home)}.")


def step(title: str, explanation: str) -> None:
    terminal.line()
    terminal.heading(title)
    terminal.line(explanation, hang=0)
    terminal.line()


def result(text: str) -> None:
    terminal.line(terminal.Styled(f"=> {text}", "good"))


def check_port_free(port: int) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((ADDRESS, port))
        except OSError as error:
            raise PlaygroundError(
                f"port {port} on {ADDRESS} is not available ({error.strerror}): ",
                "choose another with --port (make demo PORT=8378)",
            ) from error


def example(port: int) -> str:
    """Return the example's YAML, with `port` as the page's port."""
    path = shipped("docs/examples") / EXAMPLE
    try:
        return path.read_text().replace(f"port: {DEFAULT_PORT}", f"port: {port}")
    except OSError as error:
        raise PlaygroundError(f"{path}: {error.strerror}") from error


def served_by(url: str) -> str:
    """Return the name of the node that serves the page, or "" if the request fails."""
    try:
        with urllib.request.urlopen(url, timeout=FETCH_TIMEOUT_S) as page:
            return str(page.headers.get("X-Node", ""))
    except (urllib.error.URLError, OSError):
        return ""


def await_served(url: str, not_by: str = "") -> str:
    """Wait until a node other than `not_by` serves the page, and return its name."""
    answered: list[str] = []

    def answers() -> bool:
        answered[:] = [served_by(url)]
        return answered[0] not in ("", not_by)

    control.await_condition(answers, RECOVER_TIMEOUT_S, f"{url} is served", every_s=0.01)
    return answered[0]


def show_phases(place: Layout, node: str, failed_at: float) -> None:
    """Print the main phases of the recovery, as the DC recorded them."""
    for phase in cluster.timeline(place, cluster.dc(place) or node):
        if phase.at_ms >= failed_at * 1000 - 1 and phase.what in SHOWN_PHASES:
            summary = phase.detail.partition(" (")[0]
            terminal.line(f"after {phase.at_ms - failed_at * 1000:4.0f} ms: {summary}", indent=4)
    terminal.line()


def command(place: Layout, node: str, line: str) -> None:
    """Run a command line in a playground node's environment, and print it with its output."""
    terminal.line(terminal.Styled(f"[{node}]$ {line}", "bold"), indent=4)
    done = subprocess.run(
        line.split(), env=control.environment(place, node), cwd=place.folder, text=True, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, check=False,
    )  # fmt: skip
    for text in (*done.stdout.rstrip().splitlines(), ""):
        terminal.line(text, indent=4 if text else 0)
    if done.returncode:
        raise PlaygroundError(f"{line!r} failed with exit status {done.returncode}")
