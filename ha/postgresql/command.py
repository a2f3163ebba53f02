# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha-postgresql`."""

from __future__ import annotations

import argparse
import os
import signal
import sys

from ha.lib.errors import Error
from ha.postgresql.copying import copy
from ha.postgresql.server import CONFIGURATIONS, Server, node_names
from ha.postgresql.setup import check, receive, setup, undo


def only_cluster() -> str:
    names = sorted(str(each.parent.relative_to(CONFIGURATIONS)) for each in CONFIGURATIONS.glob("*/*/postgresql.conf"))
    if not names:
        raise Error("this node has no PostgreSQL cluster", "install the package postgresql")
    if len(names) > 1:
        raise Error(f"this node has the PostgreSQL clusters {', '.join(names)}", "choose one with --cluster")
    return names[0]


def parser() -> argparse.ArgumentParser:
    top = argparse.ArgumentParser("ha-postgresql", description="Prepare PostgreSQL servers for Heartbeat.")
    top.add_argument("--cluster", metavar="VERSION/NAME", help="as in 15/main; needed if the node has several")
    commands = top.add_subparsers(dest="command", required=True, metavar="COMMAND")
    setting_up = commands.add_parser("setup", help="prepare this node's server, and copy its data to other nodes")
    setting_up.add_argument("nodes", nargs="+", metavar="NODE", help="a node that gets a replica, through ssh")
    commands.add_parser("copy", help="give this node's replica a new copy of the primary's data")
    status = commands.add_parser("status", help="show each server's role and lag, and whether it could be promoted")
    status.add_argument("--output-as", choices=("text", "json"), default="text", help="the default is text")
    commands.add_parser("check")  # `setup` runs these three on the other nodes.
    commands.add_parser("undo")
    commands.add_parser("receive").add_argument("source")
    return top


def main(arguments: list[str]) -> int:
    given = parser().parse_args(arguments)
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:  # nohup has the second ignored.
            signal.signal(number, signal.default_int_handler)
    try:
        if os.geteuid() != 0:
            raise Error("this command needs root")
        server = Server(given.cluster or only_cluster())
        if given.command == "setup":
            setup(server, node_names(given.nodes))
        elif given.command == "copy":
            copy(server)
        elif given.command == "check":
            check(server, "" if sys.stdin.isatty() else sys.stdin.read())
        elif given.command == "undo":
            undo(server)
        elif given.command == "status":
            from ha.postgresql.status import show

            show(server, given.output_as)
        else:
            receive(server, node_names([given.source])[0], sys.stdin.read())
    except (Error, OSError) as error:
        print(f"ha-postgresql: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("ha-postgresql: interrupted; you can run the same command again", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
