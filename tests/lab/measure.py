# SPDX-License-Identifier: GPL-2.0-or-later
"""Measure a cluster stack in the lab. One experiment per call, e.g.

    python -m tests.lab.measure failover --stack pacemaker --reps 10 --labs 2 --out results.jsonl
    python -m tests.lab.measure failover --stack pacemaker --set token=300 --victim dc
    python -m tests.lab.measure summary results.jsonl

Each sample is one JSON line. LAB_LOCK may name a file to lock while a
measurement runs, so that several benchmarks share one machine.
"""

from __future__ import annotations

import argparse
import concurrent.futures
import contextlib
import json
import signal
import statistics
import sys
import time
import traceback
from pathlib import Path

from tests.lab import stacks
from tests.lab.hosts import HERE, Lab, now, quiet, wait_until

RESOURCE = "r1"


class Rig:
    """One lab with one stack in it."""

    def __init__(self, args, number):
        self.args = args
        self.daemon = args.daemon[number % len(args.daemon)] if args.daemon else None
        self.lab = Lab(args.hosts)
        try:
            self.stack = stacks.make(args.stack, self.lab, args.settings)
            self.stack.start_all()
            self.stack.wait_ready()
            self.stack.configure()
            if args.resource:
                self.stack.put_resource(RESOURCE)
                self.stack.wait_idle()
        except BaseException:
            self.lab.destroy()
            raise

    def home(self):
        """The host that runs the resource, by its process."""

        def one():
            found = self.stack.where_is(RESOURCE)
            return len(found) == 1 and self.lab[found[0]]

        return wait_until(one, 60, every=0.05, what="resource on one host")


def repeat(rigs, prepare, measure, reps, record, hold=180):
    """Run prepare and measure on all rigs side by side until reps samples
    exist. The lock is taken once everything is prepared, kept over several
    rounds, and let go after `hold` seconds."""
    pool = concurrent.futures.ThreadPoolExecutor(len(rigs))
    done = bad = 0
    list(pool.map(prepare, rigs))
    while done < reps:
        with quiet():
            taken = now()
            while done < reps and now() - taken < hold:
                try:
                    for sample in pool.map(measure, rigs):
                        done += 1
                        record(sample)
                    if done < reps:
                        list(pool.map(prepare, rigs))
                except Exception:
                    traceback.print_exc()
                    bad += 1
                    if bad > 2:
                        return
                    list(pool.map(prepare, rigs))


# -- experiments -------------------------------------------------------------
# Each is a pair: prepare(rig), unmeasured, and measure(rig) -> sample.


def failover(args):
    def prepare(rig):
        lab, stack = rig.lab, rig.stack
        for h in lab:
            if not h.is_on:
                stack.power_cycle(h)
        stack.wait_ready(timeout=180)
        stack.wait_idle()
        stack.place(RESOURCE, args.victim)
        stack.wait_idle()
        time.sleep(args.settle)

    def measure(rig):
        lab, stack = rig.lab, rig.stack
        victim = rig.home()
        t0 = victim.power_off()
        e = lab.wait_event(t0, "start", RESOURCE, timeout=args.timeout)
        time.sleep(0.6)
        marks = {k: round(v - t0, 4) for k, v in stack.marks(t0).items()}
        return {"total": round(e.at - t0, 4), "to": e.host, "from": victim.name, **marks}

    return prepare, measure


def resource(args):
    """Kill the resource's process under a 1 s monitor."""

    def prepare(rig):
        rig.stack.wait_idle()
        rig.home()
        time.sleep(1.37)

    def measure(rig):
        lab, home = rig.lab, rig.home()
        pid = home.read(f"/run/probe/{RESOURCE}.pid").strip()
        t0 = now()
        home.run(["kill", "-9", pid])
        failed = lab.wait_event(t0, "failed", RESOURCE, timeout=args.timeout)
        started = lab.wait_event(t0, "start", RESOURCE, timeout=args.timeout)
        return {
            "detected": round(failed.at - t0, 4),
            "recovery": round(started.at - failed.at, 4),
            "total": round(started.at - t0, 4),
        }

    return prepare, measure


def move(args):
    """Orders from the operator: restart, move, standby."""

    def prepare(rig):
        rig.stack.wait_idle()
        rig.home()
        time.sleep(0.5)

    def measure(rig):
        sample = {}
        for order in rig.stack.ORDERS:
            home = rig.home()
            t0 = now()
            undo = rig.stack.order(order, RESOURCE, home)
            t1 = now()
            stop = rig.lab.wait_event(t0, "stop", RESOURCE, timeout=args.timeout)
            start = rig.lab.wait_event(stop.at, "start", RESOURCE, timeout=args.timeout)
            sample[order] = round(start.at - t0, 4)
            sample[order + " command"] = round(t1 - t0, 4)
            sample[order + " gap"] = round(start.at - stop.at, 4)
            undo()
            rig.stack.wait_idle()
        return sample

    return prepare, measure


def by_name(host, stack):
    found = {}
    for p in host.processes(*stack.daemons):
        found.setdefault(p.name, []).append(p)
    return found


def daemon(args):
    """Kill or stop one daemon of the host with the resource and look on. With
    several daemons named, each lab takes another one."""

    def prepare(rig):
        lab, stack = rig.lab, rig.stack
        for h in lab:
            if not h.is_on:
                stack.power_cycle(h)
        stack.wait_ready(timeout=180)
        stack.clean()
        stack.place(RESOURCE, args.victim)
        stack.wait_idle()
        time.sleep(1)

    def measure(rig):
        lab, stack, target = rig.lab, rig.stack, rig.daemon[:15]
        home = rig.home()
        watcher = next(h for h in lab.on() if h is not home)
        before = by_name(home, stack)
        old = {p.pid for ps in before.values() for p in ps}
        t0 = now()
        for p in before[target]:
            p.signal(args.signal)
        sample = {"daemon": rig.daemon, "signal": args.signal.name}
        seen_at = 0.0
        while (t := now() - t0) < args.watch:
            current = by_name(home, stack)
            for name, ps in before.items():
                if "gone " + name not in sample and not any(p.alive() for p in ps):
                    sample["gone " + name] = round(t, 2)
            for name, ps in current.items():
                for p in ps:
                    if "gone " + name in sample and p.pid not in old and "new " + name not in sample:
                        with contextlib.suppress(OSError):
                            sample["new " + name] = round(p.started() - t0, 2)
            if t > seen_at:
                seen = home.name in stack.members(watcher)
                at = round(now() - t0, 2)
                seen_at = at + 0.5
                if not seen and "lost" not in sample:
                    sample["lost"] = at
                if seen and "lost" in sample and "back" not in sample:
                    sample["back"] = at
            if (
                any(k.startswith("new ") for k in sample)
                and t > sample.get("back", 0) + 8
                and ("lost" not in sample or "back" in sample)
                and t > 8 + max(v for k, v in sample.items() if k.startswith("new "))
            ):
                break
            time.sleep(0.1)
        sample["watched"] = round(now() - t0, 1)
        sample["marks"] = {k: round(v - t0, 2) for k, v in stack.marks(t0).items()}
        sample["events"] = [
            (round(e.at - t0, 2), e.host + ("*" if e.host == home.name else ""), e.action) for e in lab.events(t0)
        ]
        sample["runs on"] = [h + ("*" if h == home.name else "") for h in stack.where_is(RESOURCE)]
        sample["log"] = stack.alarms(t0)
        home.power_off()
        return sample

    return prepare, measure


def footprint(args):
    def prepare(rig):
        rig.stack.wait_idle()
        time.sleep(args.settle)

    def measure(rig):
        lab, stack = rig.lab, rig.stack
        cpu0 = {h.name: h.cpu() for h in lab}
        net0, t0 = lab.traffic(), now()
        time.sleep(args.watch)
        cpu1 = {h.name: h.cpu() for h in lab}
        net1, span = lab.traffic(), now() - t0
        sample = {"span": round(span, 1)}
        mb = 1 / 2**20
        for h in lab:
            m = h.memory(*stack.daemons)
            d = [(b - a) / span for a, b in zip(net0[h.name], net1[h.name], strict=False)]
            sample[h.name] = {
                "rss": round(m.rss * mb, 1),
                "pss": round(m.pss * mb, 1),
                "private": round(m.private * mb, 1),
                "distinct": round(m.distinct * mb, 1),
                "processes": len(h.processes(*stack.daemons)),
                "cpu%": round(100 * (cpu1[h.name] - cpu0[h.name]) / span, 3),
                "tx p/s": round(d[0], 2),
                "tx B/s": round(d[1]),
                "rx p/s": round(d[2], 2),
                "rx B/s": round(d[3]),
            }
        each = {}
        for p in next(iter(lab)).processes(*stack.daemons):
            each[p.name] = round(next(iter(lab)).memory(p.name).distinct * mb, 1)
        sample["each"] = each
        hosts = [sample[h.name] for h in lab]
        for k in hosts[0]:
            sample["mean " + k] = round(statistics.mean(x[k] for x in hosts), 3)
        return sample

    return prepare, measure


def cib(args):
    """Reads and writes of the CIB, from cibbench.py on a host of the cluster."""

    def prepare(rig):
        if args.fill:
            rig.stack.fill(args.fill)
        rig.stack.wait_idle()

    def measure(rig):
        host = rig.lab[rig.stack.dc()]
        if args.victim == "other":
            host = next(h for h in rig.lab if h is not host)
        p = host.run(["python3", "-", str(args.watch)], timeout=600, input=(HERE / "cibbench.py").read_text())
        return json.loads(p.stdout)

    return prepare, measure


def start(args):
    """All daemons started at once on a configured cluster that was down."""

    def prepare(rig):
        for h in rig.lab:
            h.power_off()
        for h in rig.lab:
            h.power_on()

    def measure(rig):
        lab, stack = rig.lab, rig.stack
        t0 = now()
        for h in lab:
            stack.start(h)
        e = lab.wait_event(t0, "start", RESOURCE, timeout=args.timeout)
        stack.wait_ready()
        online = now() - t0
        marks = {k: round(v - t0, 4) for k, v in stack.marks(t0).items()}
        return {"resource": round(e.at - t0, 4), "all online": round(online, 2), **marks}

    return prepare, measure


EXPERIMENTS = {f.__name__: f for f in (failover, resource, move, daemon, footprint, cib, start)}


# -- report ------------------------------------------------------------------


def spread(values):
    return f"{min(values):.3f} / {statistics.median(values):.3f} / {max(values):.3f} (n={len(values)})"


def summary(path):
    """Print min / median / max of each figure, per stack, experiment, setting."""
    groups = {}
    for line in Path(path).read_text().splitlines():
        r = json.loads(line)
        about = r["about"] + (" " + r["sample"]["daemon"] if "daemon" in r["sample"] else "")
        groups.setdefault((r["stack"], r["experiment"], about), []).append(r["sample"])
    for key, samples in sorted(groups.items()):
        print("##", *key)
        keys = dict.fromkeys(k for s in samples for k in s)
        for k in keys:
            values = [s[k] for s in samples if k in s]
            if all(isinstance(v, (int, float)) for v in values):
                print(f"  {k:28} {spread(values)}")
            elif k not in ("log", "to", "from", "daemon", "signal"):
                for v in values:
                    print(f"  {k:28} {json.dumps(v)}")


def main():
    if sys.argv[1:2] == ["summary"]:
        return summary(sys.argv[2])
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("experiment", choices=EXPERIMENTS)
    p.add_argument("--stack", default="pacemaker", choices=stacks.STACKS)
    p.add_argument(
        "--set", dest="settings", action="append", default=[], metavar="KEY=VALUE", help="a setting of the stack"
    )
    p.add_argument("--hosts", type=int, default=3)
    p.add_argument("--labs", type=int, default=1, help="labs measured side by side")
    p.add_argument("--reps", type=int, default=10)
    p.add_argument("--victim", default="any", help="any, dc or other (than the DC)")
    p.add_argument("--daemon", action="append", help="as in ps -o comm; may be repeated")
    p.add_argument("--signal", type=lambda s: signal.Signals["SIG" + s], default=signal.SIGKILL)
    p.add_argument("--watch", type=float, default=60, help="seconds to look on")
    p.add_argument("--settle", type=float, default=1, help="seconds of rest before")
    p.add_argument("--timeout", type=float, default=120)
    p.add_argument("--fill", type=int, default=0, help="more resources, stopped, for cib")
    p.add_argument("--no-resource", dest="resource", action="store_false")
    p.add_argument("--hold", type=float, default=180, help="longest hold of the lock, roughly")
    p.add_argument("--out", help="file to append samples to")
    args = p.parse_args()
    about = " ".join(
        [f"hosts={args.hosts}", *args.settings]
        + ([f"victim={args.victim}"] if args.experiment in ("failover", "daemon", "cib") else [])
        + ([args.signal.name] if args.daemon else [])
        + ([f"fill={args.fill}"] if args.fill else [])
        + ([f"side by side={args.labs}"] if args.labs > 1 else [])
    )

    def record(sample):
        line = json.dumps({"stack": args.stack, "experiment": args.experiment, "about": about, "sample": sample})
        print(line, flush=True)
        if args.out:
            with open(args.out, "a") as f:
                f.write(line + "\n")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that labs are removed
    with contextlib.ExitStack() as stack:
        rigs = []
        for number in range(args.labs):
            rig = Rig(args, number)
            stack.callback(rig.lab.destroy)
            rigs.append(rig)
        repeat(rigs, *EXPERIMENTS[args.experiment](args), args.reps, record, args.hold)
    return None


if __name__ == "__main__":
    main()
