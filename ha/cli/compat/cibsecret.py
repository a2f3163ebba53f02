# SPDX-License-Identifier: GPL-2.0-or-later
"""`cibsecret`: keep parameter values out of the CIB, in files that only root can read.

Commands and exit codes are those of Pacemaker 2.1. Secrets never travel in cluster messages: other nodes get them
through ssh, which runs `cibsecret receive` there.
"""

from __future__ import annotations

import argparse
import getpass
import sys
from collections.abc import Sequence

from lxml.etree import _Element as Element

from ha.cli.render.result import add_version
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.failed_starts import drill_advice, failed_starts, fence_devices, retry_advice
from ha.client.secrets import stored as stored_secrets
from ha.client.source.cib import catch_up, open_cib, read_cib
from ha.client.source.xml_input import parsed
from ha.lib.escaping import printable
from ha.root import Root, RootError
from ha.runner import secrets as files

PROGRAM = "cibsecret"
CODES: dict[type, int] = {
    files.NoSecret: Exit.NO_SUCH_OBJECT,
    files.NoSum: Exit.NO_SYSTEM_FILE,
    files.WrongSum: Exit.DIGEST,
}

EPILOG = """commands:
  set RESOURCE PARAMETER [VALUE]   keep a value as a secret (asked for when it is not given)
  get RESOURCE PARAMETER           print this node's value
  check RESOURCE PARAMETER         verify this node's value against its MD5 hash
  stash RESOURCE PARAMETER         make a value that is in the CIB a secret
  unstash RESOURCE PARAMETER       put a secret into the CIB
  delete RESOURCE PARAMETER        forget the secret, here, on the other nodes and in the CIB
  sync                             copy all secrets of this node to the other nodes

RESOURCE may also be an alert, whose webhook's URL is the parameter `webhook`.

Secrets are not encrypted, but readable by root alone. Other nodes that are online get changes through ssh (as root
or HA_SSH_USER, without a password); nodes that are not need `cibsecret sync` before they join. A changed secret
restarts nothing."""


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(
        prog=PROGRAM, description="Manage values of parameters that are kept out of the CIB.", epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )  # fmt: skip
    add_version(p)
    p.add_argument("-C", dest="no_cib", action="store_true", help="neither read nor write the CIB, nor other nodes")
    p.add_argument("--root", help="the node's root directory (default: HA_ROOT, else this machine's own)")
    p.add_argument("command", choices=["set", "get", "check", "stash", "unstash", "delete", "sync", "receive"],
                   metavar="COMMAND")  # fmt: skip
    p.add_argument("resource", nargs="?", metavar="RESOURCE")
    p.add_argument("parameter", nargs="?", metavar="PARAMETER")
    p.add_argument("value", nargs="?", metavar="VALUE")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    try:
        options = parser().parse_intermixed_args(argv)
    except SystemExit as ended:
        return Exit.USAGE if ended.code else Exit.OK
    needs_names = options.command not in ("sync", "receive")
    given = [options.resource, options.parameter, options.value]
    wanted = 0 if not needs_names else 3 if options.command == "set" and options.value is not None else 2
    if sum(one is not None for one in given) != wanted:
        print(f"{PROGRAM}: {options.command} needs {'RESOURCE PARAMETER' if needs_names else 'no arguments'}",
              file=sys.stderr)  # fmt: skip
        return Exit.USAGE
    try:
        Command(Root.choose(options.root), options).run()
    except (ClientError, files.SecretError, OSError, RootError) as error:
        print(printable(f"ERROR: {error}"))
        return error.code if isinstance(error, ClientError) else CODES.get(type(error), Exit.ERROR)
    return Exit.OK


class Command:
    def __init__(self, root: Root, options: argparse.Namespace) -> None:
        self.root = root
        self.resource: str = options.resource or ""
        self.parameter: str = options.parameter or ""
        self.options = options

    def run(self) -> None:
        if self.options.command in ("set", "stash", "unstash", "delete") and not self.options.no_cib:
            catch_up(self.root, PROGRAM)
        getattr(self, f"_{self.options.command}")()

    # Commands --------------------------------------------------------------------------------------------------------

    def _set(self) -> None:
        value = self.options.value
        if value is None:  # without a terminal, getpass reads standard input, which may be a file from Windows
            value = getpass.getpass("Secret value: ").removeprefix("\ufeff").removesuffix("\r")
        is_stored = self._in_cib() == files.MAGIC  # otherwise the CIB changes, which repeats a failed start
        self._set_to(value)
        if not is_stored:
            return
        cib = self._cib()
        if failed_starts(cib, [self.resource]):
            print(f"WARNING: {retry_advice(self.resource)}")
        elif fence_devices(cib, [self.resource]):
            print(f"WARNING: {drill_advice(self.resource)}")

    def _set_to(self, value: str) -> None:
        current = self._in_cib()
        if current not in ("", files.MAGIC, value):
            raise ClientError(Exit.CONFIGURATION, f"{self._name()} has another value in the CIB: delete that first")
        files.write(self.root, self.resource, self.parameter, value)
        self._send([(self.resource, self.parameter, value)])
        self._put_in_cib(files.MAGIC)

    def _get(self) -> None:
        print(self._checked())

    def _check(self) -> None:
        self._checked()

    def _checked(self) -> str:
        if not self.options.no_cib and self._in_cib() != files.MAGIC:
            raise ClientError(Exit.CONFIGURATION, f"{self._name()} is not a secret")
        return files.read(self.root, self.resource, self.parameter)

    def _stash(self) -> None:
        self._needs_cib()
        current = self._in_cib()
        if not current:
            raise ClientError(Exit.NO_SUCH_OBJECT, f"{self._name()} has no value in the CIB")
        if current == files.MAGIC:
            raise ClientError(Exit.EXISTS, f"{self._name()} is a secret already")
        self._set_to(current)

    def _unstash(self) -> None:
        self._needs_cib()
        value = files.read(self.root, self.resource, self.parameter)
        if self._in_cib() != files.MAGIC:
            print(f"WARNING: the CIB does not mark {self._name()} as a secret; writing this node's value to it")
        # Write the CIB first, so that the value is not lost if that fails.
        self._put_in_cib(value)
        self._remove()

    def _delete(self) -> None:
        self._in_cib()
        self._remove()
        self._put_in_cib(None)

    def _sync(self) -> None:
        self._send(files.all_secrets(self.root), everything=True)

    def _receive(self) -> None:
        stored_secrets.receive(self.root, sys.stdin.buffer.read(stored_secrets.MAX_RECEIVED_BYTES + 1))

    # Shared steps ----------------------------------------------------------------------------------------------------

    def _name(self) -> str:
        return f"parameter {self.parameter} of {self.resource}"

    def _needs_cib(self) -> None:
        if self.options.no_cib:
            raise ClientError(Exit.USAGE, f"{self.options.command} needs the CIB and cannot be used with -C")

    def _remove(self) -> None:
        files.remove(self.root, self.resource, self.parameter)
        self._send([(self.resource, self.parameter, None)])

    def _in_cib(self) -> str:
        """Return the parameter's value in the CIB, or "" if it has none. The resource must exist."""
        return "" if self.options.no_cib else stored_secrets.parameter_in(self._cib(), self.resource, self.parameter)

    def _put_in_cib(self, value: str | None) -> None:
        if not self.options.no_cib:
            stored_secrets.set_parameter(
                open_cib(self.root, PROGRAM), self._cib(), self.resource, self.parameter, value
            )

    def _send(self, entries: Sequence[stored_secrets.Entry], *, everything: bool = False) -> None:
        if self.options.no_cib:
            return
        delivery = stored_secrets.send(self.root, self._cib(), entries, replace_all=everything)
        for node in delivery.offline:
            print(f"WARNING: node {node} is offline and did not get the secrets. When it is back, run: {PROGRAM} sync")
        print(f"INFO: other nodes online: {' '.join(delivery.online) or 'none'}")
        for node, reason in delivery.failed.items():
            print(printable(f"WARNING: node {node} did not take the secrets: {reason}"))
        if delivery.failed:
            raise ClientError(
                Exit.ERROR, f"the secrets were not sent to {' '.join(delivery.failed)}; this node has them"
            )

    def _cib(self) -> Element:
        return parsed(read_cib(self.root, PROGRAM), comments=False)
