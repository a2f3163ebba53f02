# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker on a lab host that hands the adapter to a test: python -m tests.real.programs.corosync_client NODE.

It reads pickled requests on standard input and writes the pickled outcomes, each with its operation, to standard
output. At the end of its input it closes the adapter and exits.
"""

import os
import sys
import tempfile
from multiprocessing.connection import Connection
from pathlib import Path

from ha.corosync.io.adapter import Corosync
from ha.root import Root
from ha.shell.loop import Loop


def main():
    requests, outcomes = Connection(0), Connection(1)
    root = Root(tempfile.mkdtemp())
    root.config_dir.mkdir(parents=True)
    Path(root.config_dir / "nodeinfo").write_text(sys.argv[1])
    loop, adapter = Loop("client", root), Corosync()
    adapter.open(loop)

    def on_request():
        try:
            adapter.execute(*requests.recv())
        except EOFError:
            adapter.close()
            sys.exit(0)

    if len(sys.argv) > 2:
        os.setgid(int(sys.argv[2]))
        os.setuid(int(sys.argv[2]))
    loop.watch(0, on_request)
    while True:
        loop.poll(loop.now() + 1000)
        while loop.events:
            event = loop.events.popleft()
            outcomes.send((event.operation, event.outcome))


if __name__ == "__main__":
    main()
