# SPDX-License-Identifier: GPL-2.0-or-later
"""Endless generators that yield when crm_mon must redraw: after each CIB change, and at least once per interval.

They yield "", or the reason why the cluster's state is unavailable.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from ha.cib.msg import Subscribe
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.root import Root

PROGRAM = "crm_mon"
RETRY_S = 1.0


def changes_of_cluster(root: Root, interval_s: float) -> Iterator[str]:
    while True:
        try:
            with Connection.open(root, "cib", program=PROGRAM) as cib:
                cib.send(Subscribe())
                while True:
                    yield ""
                    with contextlib.suppress(TimedOut):
                        cib.receive(int(interval_s * 1000))
        except NotConnected as error:
            yield f"{error}; trying again"
            time.sleep(RETRY_S)


def changes_of_file(path: Path, interval_s: float) -> Iterator[str]:
    """Yield "" after each change of a CIB file, and at least once per interval.

    The directory is watched, because editors and tools often replace the file with a new one.
    """
    # Imported here to keep watchdog out of toolsd, which never serves a display that follows a file.
    from watchdog.events import EVENT_TYPE_CREATED, EVENT_TYPE_MODIFIED, EVENT_TYPE_MOVED, FileSystemEvent
    from watchdog.events import FileSystemEventHandler as Handler
    from watchdog.observers import Observer

    changed = threading.Event()
    place = path.absolute()

    class Listener(Handler):
        def on_any_event(self, event: FileSystemEvent) -> None:
            is_change = event.event_type in (EVENT_TYPE_CREATED, EVENT_TYPE_MODIFIED, EVENT_TYPE_MOVED)
            if is_change and str(place) in (event.src_path, event.dest_path):
                changed.set()

    observer = Observer()
    observer.schedule(Listener(), str(place.parent))
    observer.daemon = True
    observer.start()
    while True:
        yield ""
        changed.wait(interval_s)
        changed.clear()
