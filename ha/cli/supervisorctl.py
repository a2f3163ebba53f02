# SPDX-License-Identifier: GPL-2.0-or-later
"""supervisor's client, connected to this node's rmd.

Problem. By itself, the client searches the current folder and /etc for a supervisord.conf, and falls back to
localhost:9001. It would miss rmd, and could stop the programs of another supervisord.

Rule. `ha supervisorctl` reaches rmd and nothing else. The plain `supervisorctl` of an installation (init/install) does
the same, unless its options name a server or the machine has a supervisorctl of its own.
"""

from __future__ import annotations

import getopt
import os
import sys
from collections.abc import Sequence

from supervisor import supervisorctl as stock
from supervisor.options import ClientOptions

from ha.admin.command_names import other_supervisorctl
from ha.cli.ha.failure import exit_on_error
from ha.client.errors import ClientError
from ha.rmd.io.programs import ControlError, NotRunning, Programs
from ha.rmd.model.control import CLIENT_CONFIGURATION, SOCKET
from ha.root import Root

UNREACHABLE = 4
"""The exit code of supervisor's client when no server answers."""
SERVER_OPTIONS = {"-c", "--configuration", "-s", "--serverurl"}


def main() -> None:
    """Run the plain `supervisorctl`."""
    arguments = sys.argv[1:]
    with exit_on_error("supervisorctl"):
        root = Root.choose()
        if SERVER_OPTIONS & _split(arguments)[0]:
            stock.main(arguments)
        elif not root.prefix and (other := other_supervisorctl(root)):
            os.execv(other, [other, *arguments])
        else:
            control(root, arguments)


def control(root: Root, arguments: Sequence[str]) -> None:
    """Run supervisor's client against the rmd of `root`, and exit with its code. Raises ClientError."""
    flags, action = _split(arguments)
    if not flags & {"-h", "--help"} and action[:1] != ["help"]:
        _check_rmd(root)
    options = ClientOptions()
    options.searchpaths = [str(root.run_dir / CLIENT_CONFIGURATION)]
    options.configroot.supervisorctl.serverurl = f"unix://{root.socket_address(SOCKET)}"  # if that file is missing
    stock.main(list(arguments), options)


def _split(arguments: Sequence[str]) -> tuple[set[str], list[str]]:
    """Return the names of the options, and the action with its operands. Exit with a message for an invalid option."""
    known = ClientOptions()
    known.progname = "supervisorctl"
    try:
        given, action = getopt.getopt(list(arguments), "".join(known.short_options), known.long_options)
    except getopt.GetoptError as error:
        known.usage(str(error))
    return {name for name, _ in given}, action


def _check_rmd(root: Root) -> None:
    try:
        Programs(root).find("apphbd")
    except NotRunning as error:
        raise ClientError(
            UNREACHABLE, "Heartbeat is not running on this node. ", "To start it: systemctl start heartbeat"
        ) from error
    except PermissionError as error:
        raise ClientError(UNREACHABLE, f"no permission for {root.socket(SOCKET)}: ", "run this as root") from error
    except ControlError as error:
        raise ClientError(UNREACHABLE, str(error)) from error
