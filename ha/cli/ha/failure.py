# SPDX-License-Identifier: GPL-2.0-or-later
"""Turn the errors of `ha.client` into a message and an exit code."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import RootError


class Failures(ClientError):
    """Several things have gone wrong. Each is printed as an error of its own."""

    def __init__(self, sentences: Sequence[str]) -> None:
        super().__init__(Exit.ERROR, "\n".join(sentences))
        self.sentences = sentences


@contextlib.contextmanager
def exit_on_error(program: str) -> Iterator[None]:
    """Turn a ClientError or an invalid root directory into a message and an exit code."""
    try:
        yield
    except Failures as failures:
        for sentence in failures.sentences:
            terminal.error(program, sentence, failures.code)
        json_answer.set_error(str(failures), failures.code, failures.remedy)
        raise SystemExit(failures.code) from failures
    except (ClientError, RootError) as error:
        code = error.code if isinstance(error, ClientError) else Exit.USAGE
        raise SystemExit(terminal.error(program, str(error), code, error.remedy)) from error
