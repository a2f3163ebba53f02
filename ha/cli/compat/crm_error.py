# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_error`: describe an exit code or an error number.

The numbers and symbols are those that `crm_error --list` of Pacemaker 3.0 prints. The descriptions of exit codes are
Pacemaker's too, because clients parse them (ha.client.exit_codes). errno values are described by the system.
"""

from __future__ import annotations

import argparse
import errno
import os
from collections.abc import Iterator, Sequence

from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import Result, add_version
from ha.client.exit_codes import WORDS, Exit, words

PROGRAM = "crm_error"
_MAX_ERRNO = 133

EXIT_NAMES = {
    Exit.INVALID_PARAMETER: "INVALID_PARAM", Exit.UNIMPLEMENTED: "UNIMPLEMENT_FEATURE",
    Exit.NO_PRIVILEGE: "INSUFFICIENT_PRIV", Exit.DATA_ERROR: "DATAERR", Exit.NO_INPUT: "NOINPUT",
    Exit.NO_USER: "NOUSER", Exit.NO_HOST: "NOHOST", Exit.OS_ERROR: "OSERR", Exit.NO_SYSTEM_FILE: "OSFILE",
    Exit.CANNOT_CREATE: "CANTCREAT", Exit.IO_ERROR: "IOERR", Exit.TRY_AGAIN: "TEMPFAIL",
    Exit.NO_PERMISSION: "NOPERM", Exit.CONFIGURATION: "CONFIG", Exit.NOT_CONNECTED: "DISCONNECT",
    Exit.NO_SUCH_OBJECT: "NOSUCH",
}  # fmt: skip
"""Exit code -> Pacemaker's symbol without CRM_EX_, where it differs from the name in `Exit`."""

RETURN_CODES = {
    -1001: ("error", "Error"),
    -1002: ("unknown_format", "The output format is not supported"),
    -1003: ("bad_nvpair", "An argument is not of the form NAME=VALUE"),
    -1004: ("already", "Nothing to do: this is the current state"),
    -1005: ("node_unknown", "The cluster has no such node"),
    -1006: ("multiple", "The resource runs on more than one node"),
    -1007: ("cib_corrupt", "The CIB file is damaged"),
    -1008: ("cib_save", "The CIB file could not be written"),
    -1009: ("cib_backup", "No backup of the old CIB file could be made"),
    -1010: ("cib_modified", "The CIB file was changed outside the cluster"),
    -1011: ("diff_resync", "A patch did not apply, so the whole CIB is fetched"),
    -1012: ("diff_failed", "A patch did not apply"),
    -1013: ("old_data", WORDS[Exit.OLD]),
    -1014: ("transform_failed", "The CIB could not be converted to another schema"),
    -1015: ("schema_unchanged", "There is no newer schema"),
    -1016: ("schema_validation", "Update does not conform to the configured schema"),  # clients match this text
    -1017: ("no_quorum", "The partition has no quorum"),
    -1018: ("ipc_unauthorized", "An untrusted process holds the daemon's socket"),
    -1019: ("ipc_unresponsive", "The daemon does not answer"),
    -1020: ("ipc_pid_only", "The daemon runs but does not listen"),
    -1021: ("op_unsatisfied", WORDS[Exit.UNSATISFIED]),
    -1022: ("undetermined", "The result is not known"),
    -1023: ("before_range", "The time is before the range"),
    -1024: ("within_range", "The time is in the range"),
    -1025: ("after_range", "The time is after the range"),
    -1026: ("no_output", "There was nothing to print"),
    -1027: ("no_input", "The input cannot be read"),
    -1028: ("underflow", "The number is below the supported range"),
    -1029: ("dot_error", "The Graphviz file could not be written"),
    -1030: ("graph_error", "The transition graph could not be saved"),
    -1031: ("invalid_transition", "The simulated transition cannot complete"),
    -1032: ("unpack_error", "The CIB cannot be interpreted"),
    -1033: ("duplicate_id", "An id is used more than once"),
    -1034: ("disabled", "The feature is switched off"),
    -1035: ("bad_input", "An input value is invalid"),
    -1036: ("bad_xml_patch", "The patch is malformed"),
    -1037: ("no_transaction", "No transaction has been started"),
    -1038: ("ns_resolution", "A host name could not be resolved"),
    -1039: ("compression", "The data could not be compressed or unpacked"),
    -1040: ("no_dc", WORDS[Exit.NO_DC]),
    -1041: ("ipc_more", "The message has further parts"),
    -1042: ("cs_internal", "A call to corosync failed"),
    -1043: ("digest_mismatch", WORDS[Exit.DIGEST]),
}
"""Return code -> (symbol without pcmk_rc_, description)."""

LEGACY_CODES = {
    201: ("generic", -1001), 202: ("no_quorum", -1017), 203: ("schema_validation", -1016),
    204: ("transform_failed", -1014), 205: ("old_data", -1013), 206: ("diff_failed", -1012),
    207: ("diff_resync", -1011), 208: ("cib_modified", -1010), 209: ("cib_backup", -1009), 210: ("cib_save", -1008),
    212: ("cib_corrupt", -1007), 213: ("multiple", -1006), 214: ("node_unknown", -1005), 215: ("already", -1004),
    216: ("bad_nvpair", -1003), 217: ("unknown_format", -1002),
}  # fmt: skip
"""Legacy number -> (symbol, the return code of the same meaning)."""


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Explain an error or exit code of the tools.", ("output", "error"))
    add_version(p)
    p.add_output()
    p.add_argument("-n", "--name", action="store_true", help="also print the symbolic name")
    p.add_argument("-l", "--list", action="store_true", help="list all codes (the default without a code)")
    p.add_command("exit", "-X", "--exit", help="the codes are exit codes")
    p.add_command("rc", "-r", "--rc", help="the codes are return codes of the library")
    p.add_argument("-V", "--verbose", action="count", default=0, help="also print the code")
    p.add_argument("codes", nargs="*", metavar="CODE", help="codes to explain; put negative ones after --")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(describe, argv)


def describe(options: argparse.Namespace) -> Result:
    kind = options.command or "legacy"
    listing = options.list or not options.codes
    codes = list(known(kind)) if listing else [_number(text) for text in options.codes]
    lines, elements = [], []
    for code in codes:
        name, description = meaning(kind, code)
        attributes = {"code": str(code), **({"name": name} if options.name else {}), "description": description}
        elements.append(("result-code", attributes))
        if listing or options.verbose:
            lines.append(f"{code:5}: {name:<27} {description}" if options.name else f"{code:5}: {description}")
        else:
            lines.append(f"{name} - {description}" if options.name else description)
    return Result(lines, elements)


def _number(text: str) -> int:
    """Parse a code. As in Pacemaker, text that is not a number means the generic error."""
    try:
        return int(text)
    except ValueError:
        return -1001


def known(kind: str) -> Iterator[int]:
    """Yield every code of a kind ("exit", "rc" or "legacy"), in the order in which --list prints them."""
    if kind == "exit":
        yield from sorted(WORDS)
        return
    if kind == "rc":
        yield from sorted(RETURN_CODES)
    yield 0
    yield from (code for code in sorted(errno.errorcode) if code <= _MAX_ERRNO)
    if kind == "legacy":
        yield from LEGACY_CODES


def meaning(kind: str, code: int) -> tuple[str, str]:
    """Return the (symbol, description) of a code."""
    if kind == "exit":
        if code not in WORDS:
            return "CRM_EX_UNKNOWN", "Interrupted by signal" if 128 < code < 255 else words(code)
        ours = next(name for name, value in vars(Exit).items() if name.isupper() and value == code)
        return f"CRM_EX_{EXIT_NAMES.get(code, ours)}", words(code)
    if kind == "rc" and code in RETURN_CODES:
        name, description = RETURN_CODES[code]
        return f"pcmk_rc_{name}", description
    if code == 0:
        return "pcmk_rc_ok", "OK"
    if kind == "rc" and code < 0:
        return "Unknown", "Error"
    code = abs(code)
    if kind == "legacy" and code in LEGACY_CODES:
        name, same_as = LEGACY_CODES[code]
        return f"pcmk_err_{name}", RETURN_CODES[same_as][1]
    if code in errno.errorcode:
        return errno.errorcode[code], os.strerror(code)
    return "Unknown", "Error" if code == 1001 else f"Unknown error {code}"
