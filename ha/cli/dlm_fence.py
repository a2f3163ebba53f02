# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-dlm-fence`: the program for `fence_all` in dlm.conf. resource.d/lib/dlm-fence starts it.

dlm_controld writes `node=ID` and `fail_time=UNIX_SECONDS` to its standard input, and recovers the node's locks when it
exits with 0. It discards the program's output, so every message also goes to syslog.
"""

from __future__ import annotations

import re
import sys
import syslog

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import dlm
from ha.client.source.dlm import PROGRAM
from ha.lib.escaping import printable
from ha.lib.saved_text import ConfigError, decoded
from ha.root import Root, RootError
from ha.stonith.msg import shown_device

MAX_INPUT_BYTES = 65_536
USAGE = f"""\
usage: printf 'node=ID\\nfail_time=UNIX_SECONDS\\n' | {PROGRAM}

Exit with 0 when the node with this corosync id has been fenced at or after that time. Fence it if necessary.
This is the program for fence_all in /etc/dlm/dlm.conf."""


def parse_request(data: bytes) -> tuple[int, int]:
    """Return the node id and the failure time. Other names are ignored, as in any fence agent. Raises ClientError."""
    with ClientError.wrapping(ConfigError, Exit.USAGE):
        pairs = [line.partition("=") for line in decoded(data, "standard input", MAX_INPUT_BYTES).splitlines()]

    def number(wanted: str) -> int:
        values = {value.strip() for name, _, value in pairs if name.strip() == wanted}
        if len(values) != 1:
            raise ClientError(Exit.USAGE, f"expected one line {wanted}=NUMBER on standard input")
        (value,) = values
        if not re.fullmatch(r"-?[0-9]{1,19}", value) or int(value) == 0 or (int(value) < 0 and wanted != "node"):
            raise ClientError(Exit.USAGE, f"invalid {wanted} {value[:40]!r}: expected a positive number")
        return int(value)

    node_id = number("node")
    # dlm_controld prints corosync's unsigned 32-bit id as a signed number.
    return node_id + 2**32 if node_id < 0 else node_id, number("fail_time")


def main() -> int:
    if sys.argv[1:]:
        is_help = sys.argv[1:] in (["--help"], ["-h"])
        print(USAGE, file=sys.stdout if is_help else sys.stderr)
        return Exit.OK if is_help else Exit.USAGE
    syslog.openlog(PROGRAM, syslog.LOG_PID, syslog.LOG_DAEMON)
    try:
        node_id, fail_time_s = parse_request(sys.stdin.buffer.read(MAX_INPUT_BYTES + 1))
        root = Root.choose()
        name = dlm.name_of(dlm.read_nodes(root), node_id)
        event = dlm.ensure_fenced(root, name, fail_time_s, _report)
    except (ClientError, RootError) as error:
        _report(str(error), syslog.LOG_ERR)
        return error.code if isinstance(error, ClientError) else Exit.USAGE
    _report(f"{event.action} of {name} was confirmed by {shown_device(event.device)}")
    return Exit.OK


def _report(text: str, priority: int = syslog.LOG_NOTICE) -> None:
    syslog.syslog(priority, printable(text))
    print(f"{PROGRAM}: {printable(text)}", file=sys.stderr)


if __name__ == "__main__":
    sys.exit(main())
