# SPDX-License-Identifier: GPL-2.0-or-later
"""The one JSON document that `ha --output-as json` writes to standard output.

Problem. A command can end in many ways, and text can reach standard output from anywhere, also from a child process.
If each command had to keep its output valid, some would not.

Rule. `answering` takes standard output away from the whole command, and writes one document when the command ends:

* `{"error": {"code", "text", "remedy"}}` if the command failed, followed by what it had done until then;
* else the document that the command gave to `set_document`;
* else `{"messages", "warnings"}`, which hold the text that it printed, and the fields that it gave to `add_fields`.

A stream, such as `ha status --watch`, writes one document per line instead. Without `--output-as json`, the functions
that record something do nothing. toolsd loads this module, so it must not import click.
"""

from __future__ import annotations

import contextlib
import io
import json
import os
import signal
import sys
from collections.abc import Iterator, Sequence
from typing import Any, TextIO

import msgspec

from ha.client.exit_codes import Exit, words

OPTION = "--output-as"
OUTPUT_HELP = "Print text for people, or JSON for programs."
INTERRUPTED = "interrupted; a change that was already written stays in effect"
_USUAL_REMEDIES = {
    Exit.NOT_CONNECTED: "if this node is stopped, start it: ha cluster start",
    Exit.NO_PRIVILEGE: "run the command as root, or as a user who may do this",
    Exit.NO_PERMISSION: "run the command as root, or as a user who may do this",
    Exit.QUORUM: "start the missing nodes; see ha status",
    Exit.TIMEOUT: "see ha status",
    Exit.TRY_AGAIN: "try again later",
}


class _Answer:
    """What one command has reported so far. `output` is the real standard output."""

    def __init__(self, output: TextIO) -> None:
        self.output = output
        self.printed = io.BytesIO()
        self.command = "ha"
        self.document: str | None = None
        self.fields: dict[str, Any] = {}
        self.warnings: list[str] = []
        self.error: tuple[str, int, str] | None = None
        self.is_stream = False

    def write(self, text: str) -> None:
        """Write a document. A byte of a file name that is not UTF-8 becomes a JSON escape."""
        print(text.encode(errors="backslashreplace").decode(), file=self.output, flush=True)

    def finish(self, code: int) -> None:
        """Write the document of a command that exits with `code`."""
        messages = [line for line in self.printed.getvalue().decode(errors="replace").split("\n") if line.strip()]
        report = {"messages": messages, "warnings": self.warnings, **self.fields}
        if code and (self.error is not None or self.document is None):
            text, _, remedy = self.error or (_unexplained(code), code, "")
            has_report = messages or self.warnings or self.fields.keys() - {"dry_run"}
            self._write_value({"error": error_object(text, code, remedy), **(report if has_report else {})})
        elif self.document is not None:
            self.write(self.document)
        elif not self.is_stream:
            self._write_value(report)

    def _write_value(self, value: object) -> None:
        self.write(json.dumps(value, ensure_ascii=False, indent=None if self.is_stream else 2))


_answers: list[_Answer] = []
"""The answer of the running command, if it was asked for JSON."""


def split_option(arguments: Sequence[str]) -> tuple[str | None, list[str]]:
    """Return the value of the last --output-as before `--`, and the other arguments."""
    form, others, rest = None, [], list(arguments)
    while rest and rest[0] != "--":
        word = rest.pop(0)
        if word == OPTION and rest:
            form = rest.pop(0)
        elif word.startswith(f"{OPTION}="):
            form = word.partition("=")[2]
        else:
            others.append(word)
    return form, others + rest


@contextlib.contextmanager
def answering(arguments: Sequence[str]) -> Iterator[None]:
    """Run a command of `ha`. If its arguments ask for JSON, write its document at the end. The context may nest."""
    if _answers or split_option(arguments)[0] != "json":
        yield
        return
    with _private_output() as output:
        answer = _Answer(output)
        printed = io.TextIOWrapper(answer.printed, "utf-8", "backslashreplace", write_through=True)
        _answers.append(answer)
        code = Exit.ERROR
        try:
            with contextlib.redirect_stdout(printed):
                yield
            code = Exit.OK if answer.error is None else answer.error[1]
        except SystemExit as exiting:
            code = exiting.code if isinstance(exiting.code, int) else int(exiting.code is not None)
            raise
        except KeyboardInterrupt:
            code = 128 + signal.SIGINT
            raise
        except Exception as error:
            set_error(f"unexpected {type(error).__name__}; standard error has the details", code)
            raise
        finally:
            try:
                answer.finish(code)
            finally:
                _answers.pop()


@contextlib.contextmanager
def _private_output() -> Iterator[TextIO]:
    """Yield standard output. Meanwhile, descriptor 1 leads to standard error, because child processes inherit it."""
    if sys.stdout is not sys.__stdout__:
        yield sys.stdout
        return
    with open(os.dup(1), "w", encoding="utf-8") as output:
        os.dup2(2, 1)
        try:
            yield output
        finally:
            os.dup2(output.fileno(), 1)


def _unexplained(code: int) -> str:
    if code - 128 in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        return INTERRUPTED
    return f"the command failed with exit code {code} ({words(code)})"


def error_object(text: str, code: int, remedy: str) -> dict[str, object]:
    """Return the value of the field `error`. The default remedy is the usual one for the code, or else --help."""
    usual = _USUAL_REMEDIES.get(code, f"see {_answers[0].command if _answers else 'ha'} --help")
    return {"code": code, "text": text, "remedy": remedy or usual}


def is_wanted() -> bool:
    """Return True if the running command was asked for JSON."""
    return bool(_answers)


def set_command(name: str) -> None:
    """Record the command's full name, such as `ha resource move`, for remedies that refer to its help."""
    for answer in _answers:
        answer.command = name


def set_document(text: str) -> None:
    """Make `text`, which is JSON, the command's standard output."""
    if not _answers:
        print(text, flush=True)
    for answer in _answers:
        assert answer.document is None, "a command has one document"
        answer.document = text


def add_fields(**fields: object) -> None:
    """Add fields to the report of a command, or replace them."""
    for answer in _answers:
        answer.fields |= msgspec.to_builtins(fields)


def add_defaults(**fields: object) -> None:
    """Add those of the fields that the report does not have yet."""
    for answer in _answers:
        add_fields(**{name: value for name, value in fields.items() if name not in answer.fields})


def add_warning(text: str) -> None:
    """Record a warning that the command has printed to standard error."""
    for answer in _answers:
        answer.warnings.append(text)


def set_error(text: str, code: int, remedy: str = "") -> None:
    """Record why the command is about to exit with `code`."""
    for answer in _answers:
        answer.error = (text, code, remedy)


def begin_stream() -> None:
    """Declare that the command writes its documents with `write_line`. Only an error is then added at the end."""
    for answer in _answers:
        answer.is_stream = True


def write_line(text: str) -> None:
    """Write one entry of a stream to standard output at once, whether that is text or a line of JSON."""
    if not _answers:
        print(text, flush=True)
    for answer in _answers:
        assert answer.is_stream, "begin_stream comes first"
        answer.write(text)


def restore_output() -> None:
    """Give descriptor 1 back before an exec: the option was meant for the program that replaces this one."""
    for answer in _answers:
        with contextlib.suppress(io.UnsupportedOperation):  # a stream in memory has left the descriptor alone
            os.dup2(answer.output.fileno(), 1)
