# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs any crm_simulate command on a case, as a process."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from tests.conformance.checker.case_set import DIALECTS, Case, CaseSet
from tests.conformance.checker.verdicts import Output, Verdict, judge


class Runner:
    def __init__(self, command: list[str], cases: CaseSet, aspects: set[str], timeout: float, dialect: str | None):
        self.command = command
        self.cases = cases
        self.aspects = aspects
        self.timeout = timeout
        self.rules = DIALECTS[dialect] if dialect else []
        self.env = dict(os.environ, LC_ALL="C", TZ="UTC")

    def _call(self, args: list[str], cwd: str, merge: bool, out: Output) -> tuple[str, str]:
        env = dict(self.env, CIB_shadow_dir=cwd)
        begun = time.perf_counter()
        try:
            proc = subprocess.Popen(
                self.command + args,
                cwd=cwd,
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT if merge else subprocess.PIPE,
                start_new_session=True,
            )
        except OSError as exc:
            out.trouble.append(f"cannot run: {exc}")
            return "", ""
        try:
            so, se = proc.communicate(timeout=self.timeout)
        except subprocess.TimeoutExpired:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(proc.pid, signal.SIGKILL)
            proc.communicate()
            out.trouble.append(f"timed out after {self.timeout:g} s")
            return "", ""
        out.seconds.append(time.perf_counter() - begun)
        text = (so or b"").decode("utf-8", "replace")
        err = (se or b"").decode("utf-8", "replace")
        if proc.returncode < 0:
            with contextlib.suppress(ValueError):
                out.trouble.append(f"killed by {signal.Signals(-proc.returncode).name}")
        elif proc.returncode:
            tail = (err or text).strip().splitlines()[-1:] or [""]
            out.trouble.append(f"exit status {proc.returncode}: {tail[0][:200]}")
        return text, err

    def produce(self, case: Case) -> Output:
        out = Output()
        xml = str(self.cases.path(case, "xml").resolve())
        with tempfile.TemporaryDirectory(prefix="sim-") as cwd:
            if "summary" in self.aspects:
                out.summary, _ = self._call(["-x", xml, "-S", *case.args], cwd, True, out)
            if self.aspects & {"exp", "dot", "scores"}:
                dot, graph = os.path.join(cwd, "out.dot"), os.path.join(cwd, "out.exp")
                out.scores, out.stderr = self._call(
                    ["-x", xml, "-D", dot, "-G", graph, "-sSQ", *case.args], cwd, False, out
                )
                for path, attr in ((graph, "graph"), (dot, "dot")):
                    with contextlib.suppress(OSError):
                        setattr(out, attr, Path(path).read_text("utf-8", "replace"))
        for aspect, pattern, repl in self.rules:
            attr = "graph" if aspect == "exp" else aspect
            setattr(out, attr, re.sub(pattern, repl, getattr(out, attr), flags=re.M))
        return out

    def run(self, case: Case) -> Verdict:
        return judge(case, self.cases, self.produce(case), self.aspects)
