# SPDX-License-Identifier: GPL-2.0-or-later
"""The options and the request that `hb_standby` and `hb_takeover` share."""

from __future__ import annotations

import argparse

from ha.cli.render.result import add_output_options, add_version, emit
from ha.client.exit_codes import Exit
from ha.haresources.msg import Answer, ConfirmDead, GoStandby, Message, TakeOver, What
from ha.ipc.client import Connection, NotConnected
from ha.root import Root, RootError

WHAT = ("all", "local", "foreign", "failback")
TIMEOUT_MS = 5_000


def request_parser(program: str, description: str) -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(
        prog=program,
        description=f"{description} For clusters without a CRM (haresources). The command returns once the request "
        "is sent; `cl_status rscstatus` shows when the handover is complete.",
        epilog="Exit status: 0 request sent; 1 rejected, with the reason; 102 the haresources worker is not running.",
    )
    add_version(p)
    p.add_argument("--root", help="the node's root directory (default: HA_ROOT, else this machine's own)")
    p.add_argument(
        "what", nargs="?", choices=WHAT, default="all",
        help="which groups: all (the default), those that prefer this node (local), or those that prefer the "
        "other node (foreign, also called failback)",
    )  # fmt: skip
    add_output_options(p, "text", "xml")
    return p


def run(options: argparse.Namespace) -> int:
    code, error = _ask(options.request[0], options)
    return emit(options, options.request, (), code=code, errors=[error] if error else [])


def _ask(program: str, options: argparse.Namespace) -> tuple[int, str]:
    what: What = "foreign" if options.what == "failback" else options.what
    dead = getattr(options, "dead", None)
    message: Message = GoStandby(what=what)
    if program == "hb_takeover":
        message = ConfirmDead(node=dead) if dead else TakeOver(what=what)
    try:
        with Connection.open(Root.choose(options.root), "haresources", program=program) as worker:
            answer = worker.ask(message, timeout_ms=TIMEOUT_MS)
    except RootError as error:
        return Exit.USAGE, str(error)
    except NotConnected as error:
        return Exit.NOT_CONNECTED, str(error)
    assert isinstance(answer, Answer), answer
    return (Exit.OK if answer.accepted else Exit.ERROR), answer.text
