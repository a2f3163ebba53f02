# SPDX-License-Identifier: GPL-2.0-or-later
"""A lab to play with: python -m tests.lab.shell [HOSTS [STACK [KEY=VALUE ...]]]

Then one command per line:
    n1 COMMAND LINE          run it on n1 (or on all: * COMMAND LINE)
    off n1 | on n1           power
    freeze n1 | thaw n1
    cut n1 n2 | partition n1 n2 | lose 20 | heal
    ready | where | events | traffic | mem n1
"""

import shlex
import sys

from tests.lab import stacks
from tests.lab.hosts import Lab, LabError


def obey(lab, stack, line):
    words = shlex.split(line)
    word, rest = words[0], words[1:]
    if word in lab.hosts or word == "*":
        for h in lab.on() if word == "*" else [lab[word]]:
            p = h.run(line.split(None, 1)[1], check=False)
            print("".join(f"{h}: {x}\n" for x in (p.stdout + p.stderr).splitlines()), end="")
    elif word == "off":
        lab[rest[0]].power_off()
    elif word == "on":
        stack.power_cycle(lab[rest[0]]) if stack else lab[rest[0]].power_on()
    elif word in ("freeze", "thaw"):
        getattr(lab[rest[0]], word)()
    elif word == "cut":
        lab.cut([rest[0]], rest[1:])
    elif word == "partition":
        lab.partition(rest)
    elif word == "lose":
        lab.lose(float(rest[0]))
    elif word == "heal":
        lab.heal()
    elif word == "ready":
        print(f"{stack.wait_ready():.2f} s")
    elif word == "where":
        print(*lab.running(rest[0] if rest else "r1"))
    elif word == "events":
        print(*lab.events(), sep="\n")
    elif word == "traffic":
        print(lab.traffic())
    elif word == "mem":
        print(lab[rest[0]].memory(*(stack.daemons if stack else ())))
    else:
        print(__doc__)


def main():
    with Lab(int(sys.argv[1]) if sys.argv[1:] else 3) as lab:
        stack = None
        if sys.argv[2:]:
            stack = stacks.make(sys.argv[2], lab, sys.argv[3:])
            stack.start_all()
        print("> ", end="", flush=True)
        for line in sys.stdin:
            try:
                if line.strip():
                    obey(lab, stack, line.strip())
            except (LabError, TimeoutError, LookupError, ValueError, OSError) as e:
                print(e)
            print("> ", end="", flush=True)


if __name__ == "__main__":
    main()
