# SPDX-License-Identifier: GPL-2.0-or-later
"""Generate CIBs for comparing schedulers and for benchmarks."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from tests.conformance.generator.draft import FEATURES
from tests.conformance.generator.random_cib import make_random
from tests.conformance.generator.recording import record
from tests.conformance.generator.scale import write_scale


def main(argv: list[str] | None = None) -> int:
    p = parser()

    args = p.parse_args(argv)
    if args.command == "record":
        return record(args)
    if args.command == "random":
        text = make_random(args.seed, args.nodes, args.resources, args.features, args.vocabulary)
        if args.out:
            args.out.write_text(text, encoding="utf-8")
        else:
            sys.stdout.write(text)
        return 0
    nodes, prims = (int(x) for x in args.size.lower().split("x"))
    if args.out:
        with args.out.open("w", encoding="utf-8") as f:
            write_scale(f, nodes, prims, args.scenario, args.chain, args.shape, args.vocabulary)
    else:
        write_scale(sys.stdout, nodes, prims, args.scenario, args.chain, args.shape, args.vocabulary)
    return 0


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    sub = p.add_subparsers(dest="command", required=True)

    def common(s: argparse.ArgumentParser, *more: str) -> None:
        s.add_argument(
            "--vocabulary",
            choices=["2.1", "3.1", *more],
            default="2.1",
            help="option names: stonith-enabled (2.1) or fencing-enabled (3.1)",
        )

    s = sub.add_parser("random", help="one random CIB")
    s.add_argument("--seed", type=int, default=1)
    s.add_argument("--nodes", type=int, default=3)
    s.add_argument("--resources", type=int, default=8)
    s.add_argument(
        "--features",
        default="some",
        help="all, some (each with chance 0.6), mix (few, many or all, drawn from the "
        "seed) or a list of " + ",".join(FEATURES),
    )
    s.add_argument("-o", "--out", type=Path, help="file; default standard output")
    common(s)

    s = sub.add_parser("scale", help="one regular CIB of a given size")
    s.add_argument("--size", default="3x10", metavar="NODESxPRIMITIVES")
    s.add_argument("--scenario", choices=["running", "node-down", "stopped"], default="running")
    s.add_argument("--shape", choices=["chains", "groups", "flat"], default="chains")
    s.add_argument("--chain", type=int, default=5, help="resources per chain or group")
    s.add_argument("-o", "--out", type=Path)
    common(s)

    s = sub.add_parser("record", help="case folder from random CIBs and a reference simulator")
    s.add_argument("--simulate", required=True, metavar="CMD")
    s.add_argument("--seed", type=int, default=1, help="first seed")
    s.add_argument("--count", type=int, default=50)
    s.add_argument("--nodes", type=int, default=6, help="at most")
    s.add_argument("--resources", type=int, default=16, help="at most")
    s.add_argument("--min-nodes", type=int, default=1)
    s.add_argument("--min-resources", type=int, default=1)
    s.add_argument("--features", default="some")
    s.add_argument(
        "--evolve",
        type=int,
        default=0,
        metavar="STEPS",
        help="let the reference play 0 to STEPS transitions with injected events first",
    )
    s.add_argument("--jobs", "-j", type=int, default=1)
    s.add_argument("--pack", action="store_true", help="end with cases.tar.xz")
    s.add_argument("--timeout", type=float, default=60)
    s.add_argument("--keep-refused", action="store_true")
    s.add_argument("-o", "--out", type=Path, required=True)
    common(s, "both")
    return p


if __name__ == "__main__":
    sys.exit(main())
