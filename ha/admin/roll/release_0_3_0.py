# SPDX-License-Identifier: GPL-2.0-or-later
"""Release 0.3.0 has no codes, and recognises a problem by its sentence without numbers and nodes.

A mark is a short digest of a problem. The marks of sentences count in a record that 0.3.0 has written, and for a
problem that a node of 0.3.0 has reported. Every record has them too, so that such a node can continue the roll.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection

from ha.client.problems import Problem
from ha.client.source.roll_record import NodeProgress

_WORD = re.compile(r"\d+ of \d+|[\w-]+(?:\.[\w-]+)*")
"""A count such as "2 of 3" is one word, because a change of it is a new problem."""
_NUMBER = re.compile(r"[\d.-]+|ms|s|min|h")


def sentence_marks(text: str, nodes: Collection[str]) -> set[str]:
    words = _WORD.findall(text)
    subject = [word for word in words if word not in nodes and not _NUMBER.fullmatch(word)]
    named = [word for word in words if word in nodes] or [""]
    return {hashlib.sha256(" ".join((node, *subject)).encode()).hexdigest()[:8] for node in named}


def is_known(problem: Problem, progress: NodeProgress, nodes: Collection[str]) -> bool:
    """Return True if the sentence is recorded, and the problem has no code now or had none then."""
    recorded = progress.problems if problem.code and progress.problems else progress.sentences
    return sentence_marks(problem.text, nodes) <= set(recorded)
