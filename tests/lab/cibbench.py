# SPDX-License-Identifier: GPL-2.0-or-later
"""CIB throughput of Pacemaker, to be run on a host of a live cluster.

cibbench.py SECONDS [NODE ...]: whole commands, then calls in one process
through libcib. The cluster's own call is used each time, synchronous; a write
changes one cluster property (configuration, so its diff goes to all nodes and
to their disks) or one attribute of the status section (not written to disk).
Prints JSON: name -> calls per second and latencies in ms.
"""

import ctypes as C
import json
import statistics
import subprocess
import sys
import time

SYNC, LOCAL, CREATE = 0x1000, 0x100, 0x8
# Places of the calls in the table that a connection carries (libcib 2.1.5).
SIGNON, SIGNOFF, QUERY, MODIFY = 0, 2, 11, 22


class Cib:
    def __init__(self):
        self.lib = C.CDLL("libcib.so.27", mode=C.RTLD_GLOBAL)
        self.xml = C.CDLL("libcrmcommon.so.34", mode=C.RTLD_GLOBAL)
        self.lib.cib_new.restype = C.c_void_p
        self.xml.string2xml.restype = C.c_void_p
        self.xml.string2xml.argtypes = [C.c_char_p]
        self.xml.free_xml.argtypes = [C.c_void_p]
        self.cib = self.lib.cib_new()
        table = C.cast(self.cib + 56, C.POINTER(C.c_void_p))[0]
        self.table = C.cast(table, C.POINTER(C.c_void_p))
        signon = self.call(SIGNON, C.c_void_p, C.c_char_p, C.c_int)
        rc = signon(self.cib, b"cibbench", 0)
        if rc:
            sys.exit(f"signon: {rc}")
        self._query = self.call(QUERY, C.c_void_p, C.c_char_p, C.POINTER(C.c_void_p), C.c_int)
        self._modify = self.call(MODIFY, C.c_void_p, C.c_char_p, C.c_void_p, C.c_int)

    def call(self, place, *types):
        return C.CFUNCTYPE(C.c_int, *types)(self.table[place])

    def query(self, section, flags):
        out = C.c_void_p()
        rc = self._query(self.cib, section, C.byref(out), flags | SYNC)
        if rc < 0:
            raise OSError(rc, "query")
        self.xml.free_xml(out)

    def modify(self, section, text):
        x = self.xml.string2xml(text.encode())
        rc = self._modify(self.cib, section, x, SYNC | CREATE)
        self.xml.free_xml(x)
        if rc < 0:
            raise OSError(rc, "modify")


def rate(seconds, work):
    times, i, end = [], 0, time.monotonic() + seconds
    while (t := time.monotonic()) < end:
        work(i)
        times.append(time.monotonic() - t)
        i += 1
    times.sort()
    return {
        "per s": round(len(times) / sum(times), 1),
        "n": len(times),
        "median ms": round(1e3 * statistics.median(times), 3),
        "p99 ms": round(1e3 * times[int(len(times) * 0.99)], 3),
        "max ms": round(1e3 * times[-1], 3),
    }


def command(*argv):
    subprocess.run(argv, check=True, stdout=subprocess.DEVNULL)


def prop(i):
    return (
        '<crm_config><cluster_property_set id="bench"><nvpair id="bench-x" '
        f'name="bench-x" value="{i}"/></cluster_property_set></crm_config>'
    )


def main():
    seconds = float(sys.argv[1])
    results = {}
    cib_size = len(subprocess.run(["cibadmin", "-Q"], check=False, capture_output=True).stdout)
    results["cib bytes"] = cib_size
    results["true (cost of one process)"] = rate(seconds / 2, lambda i: command("true"))
    results["cibadmin -Q"] = rate(seconds, lambda i: command("cibadmin", "-Q"))
    results["cibadmin -Q -l"] = rate(seconds, lambda i: command("cibadmin", "-Q", "-l"))
    results["cibadmin --modify"] = rate(
        seconds,
        lambda i: command("cibadmin", "--modify", "--allow-create", "--scope", "crm_config", "--xml-text", prop(i)),
    )
    results["crm_attribute -v"] = rate(seconds, lambda i: command("crm_attribute", "-n", "bench-y", "-v", str(i)))
    cib = Cib()
    node = subprocess.run(["crm_node", "-i"], check=False, capture_output=True, text=True).stdout.strip()
    results["lib query all, local"] = rate(seconds, lambda i: cib.query(None, LOCAL))
    results["lib query all, default"] = rate(seconds, lambda i: cib.query(None, 0))
    results["lib query crm_config, local"] = rate(seconds, lambda i: cib.query(b"crm_config", LOCAL))
    results["lib modify config"] = rate(seconds, lambda i: cib.modify(b"crm_config", prop(i)))
    results["lib modify status"] = rate(
        seconds, lambda i: cib.modify(b"status", f'<status><node_state id="{node}" bench="{i}"/></status>')
    )
    print(json.dumps(results))


if __name__ == "__main__":
    main()
