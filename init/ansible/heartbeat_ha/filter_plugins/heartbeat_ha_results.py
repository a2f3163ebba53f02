# SPDX-License-Identifier: GPL-2.0-or-later
"""Filters that read the registered results of commands."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

Result = Mapping[str, Any]


def answer(result: Result) -> dict[str, Any]:
    """Return the command's JSON document. Any failure has the key `error`, as in the documents of `ha`."""
    if result.get("skipped") and not result.get("unreachable"):
        return {}
    output = result.get("stdout", "")
    document = json.loads(output) if output.startswith("{") and output.endswith("}") else {}
    if result.get("rc") == 0 or "error" in document:
        return document
    cause = "the host has become unreachable" if result.get("unreachable") else result.get("msg", "the task failed")
    return {"error": {"text": result.get("stderr") or cause}}


def failures(results: Mapping[str, Result], accepted: Collection[int]) -> list[str]:
    """Return the lines of each host's error message, unless its exit code is accepted."""
    errors = {host: answer(result).get("error") for host, result in results.items() if result.get("rc") not in accepted}
    return [f"{host}: {line}" for host, error in errors.items() if error for line in error["text"].splitlines()]


def machine_options(results: Iterable[Result]) -> str:
    """Return the options that give `ha cluster init` the kinds of machine which its trials on the hosts have found."""
    kinds = {answer(result).get("machine_kind") for result in results}
    return shlex.join(sorted(f"--machine-kind={kind}" for kind in kinds if kind))


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "heartbeat_ha_answer": answer,
            "heartbeat_ha_failures": failures,
            "heartbeat_ha_machine_options": machine_options,
        }
