# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests to Pacemaker's CIB manager. The cib applies the ACLs of the session's user."""

from __future__ import annotations

import errno

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.query import MAX_XPATH_LENGTH, is_direct, section
from ha.cib.msg import Answer, Operation, Query, Write, Written
from ha.lib.escaping import printable
from ha.proxy.core import stock_schema
from ha.proxy.core.calls import Call, Element, name_in, number_in, wrapped
from ha.proxy.core.reading import read_cib
from ha.proxy.core.tasks import CIB, Ask, Asking, Task, Unanswered

_XPATH, _MULTIPLE, _CAN_CREATE, _DISCARD_REPLY, _NO_CHILDREN, _ADDRESSES = 0x2, 0x4, 0x8, 0x10, 0x20, 0x40
_DRY_RUN = 0x200

_WRITES: dict[str, Operation] = {
    "cib_create": "create",
    "cib_modify": "modify",
    "cib_replace": "replace",
    "cib_delete": "delete",
    "cib_apply_diff": "patch",
    "cib_erase": "erase",
    "cib_bump": "bump",
    "cib_upgrade": "upgrade",
    "cib_sync": "sync",
}
_GENERIC_ERROR = 201
_ERRORS: dict[int, int] = {
    Rc.PRIVILEGE: errno.EACCES,
    Rc.USAGE: errno.EINVAL,
    Rc.DATA: errno.EINVAL,
    Rc.IO: errno.EIO,
    Rc.TRY_AGAIN: errno.EAGAIN,
    Rc.NO_SUCH: errno.ENXIO,
    Rc.EXISTS: errno.EEXIST,
    Rc.TIMEOUT: errno.ETIME,
    Rc.QUORUM: 202,
    Rc.CONFIG: 203,
    Rc.OLD: 205,
    Rc.DIGEST: 206,
}
"""The error numbers in Pacemaker's replies, by our exit code. Those above 200 are Pacemaker's own."""
_EXPLAINED = (Rc.USAGE, Rc.DATA, Rc.CONFIG, Rc.EXISTS)
"""The refusals whose reason is sent as output, which cibadmin prints."""


def serve(call: Call) -> Task:
    """Handle one request. A write runs as the user that is named like the session's node. Raises Refused."""
    request, operation = call.request, name_in(call.request, "cib_op")
    if operation == "register":
        register(call)
    elif operation == "cib_notify":
        if request.get("cib_notify_type") == "cib_diff_notify":
            call.session.follows_cib = bool(number_in(request, "cib_notify_activate"))
        call.acknowledge()
    elif operation == "noop":
        reply_to(call, 0)
    elif operation != "cib_query" and operation not in _WRITES:
        reply_to(call, errno.EOPNOTSUPP)
    else:
        try:
            output = yield from (_query(call) if operation == "cib_query" else _write(call, _WRITES[operation]))
        except Unanswered:
            reply_to(call, errno.ETIME)
        except Refusal as refusal:
            failed = etree.Element("failed", reason=printable(str(refusal))) if refusal.rc in _EXPLAINED else None
            reply_to(call, _ERRORS.get(refusal.rc, _GENERIC_ERROR), failed)
        else:
            reply_to(call, 0, output)


def _has_option(call: Call, option: int) -> bool:
    return bool(number_in(call.request, "cib_callopt") & option)


def register(call: Call) -> None:
    """Answer the first request of a connection."""
    call.reply(etree.Element("cib_reply", cib_op="register", cib_clientid=call.session.identity))


def reply_to(call: Call, error: int, output: Element | None = None) -> None:
    """Send the result of a request: 0 or an error number, and its output."""
    if _has_option(call, _DISCARD_REPLY) and not call.awaits_response:
        return
    reply = etree.Element("cib-reply", t="cib", cib_clientid=call.session.identity, cib_rc=str(-error))
    for name in ("cib_op", "cib_callid", "cib_callopt"):
        reply.set(name, name_in(call.request, name))
    call.reply(reply if output is None else wrapped(reply, "cib_calldata", output))


def _place(call: Call) -> tuple[str, str]:
    """Return the scope and the XPath of a request, of which at most one is set. Raises Refusal."""
    place = call.request.get("cib_section", "")
    if len(place) > MAX_XPATH_LENGTH:
        raise Refusal(Rc.USAGE, f"the XPath or section is longer than {MAX_XPATH_LENGTH} characters")
    if not _has_option(call, _XPATH):
        return place, ""
    if not place:
        raise Refusal(Rc.USAGE, "the XPath is empty")
    return "", place


def _query(call: Call) -> Asking[Element | None]:
    scope, xpath = _place(call)
    query = Query(
        request_id="", scope=scope, xpath=xpath, no_children=_has_option(call, _NO_CHILDREN),
        addresses=_has_option(call, _ADDRESSES),
    )  # fmt: skip
    output = yield from _answer_to(call.session.on_behalf(query, name_in(call.request, "cib_user")))
    stock_schema.adapt(output)
    return output


def _answer_to(query: Query) -> Asking[Element]:
    answer: Answer = yield Ask(CIB, query)
    if answer.rc:
        raise Refusal(_as_rc(answer.rc), answer.reason)
    return parse_own(answer.xml, comments=True)


def _write(call: Call, operation: Operation) -> Asking[Element | None]:
    """Make a change, which has no output. Raises Refusal."""
    if call.session.server == "cib_ro":
        raise Refusal(Rc.PRIVILEGE, "the connection is read-only")
    scope, xpath = _place(call)
    operand = call.request.find("cib_calldata/*")
    if operand is not None and operand.tag == "cib" and operation in ("modify", "delete"):
        operand = section(operand, scope)
    if operand is not None:
        roots = (yield from read_cib(no_children=True)) if operand.tag == "cib" else []
        stock_schema.restore(operand, roots[0].get("validate-with", "") if roots else "")
    write = Write(
        request_id="",
        operation="delete-all" if operation == "delete" and xpath and _has_option(call, _MULTIPLE) else operation,
        scope=scope,
        xpath=xpath,
        xml="" if operand is None else etree.tostring(operand, encoding="unicode", with_tail=False),
        allow_create=_has_option(call, _CAN_CREATE),
        force=operation == "erase",  # cibadmin has asked for --force
        dry_run=_has_option(call, _DRY_RUN),
        user=call.node,
        wants_progress=True,
    )
    for each in [write] if not xpath or is_direct(xpath) else (yield from _by_address(write)):
        written: Written = yield Ask(CIB, each)
        if written.outcome != "committed":
            raise Refusal(_as_rc(written.rc), written.reason)
    return None


def _by_address(write: Write) -> Asking[list[Write]]:
    """Return a write for each match that `write` changes. The CIB primary is sent only XPaths that are cheap."""
    try:
        found = yield from _answer_to(Query(request_id="", xpath=write.xpath, addresses=True, user=write.user))
    except Refusal as refusal:
        if refusal.rc == Rc.NO_SUCH and write.operation in ("delete", "delete-all"):
            return []
        raise
    addresses = [each.get("id", "") for each in found][: None if write.operation == "delete-all" else 1]
    if not all(map(is_direct, addresses)):
        raise Refusal(Rc.USAGE, f"a match of {write.xpath[:200]!r} has no simple address")
    operation = "delete" if write.operation == "delete-all" else write.operation
    return [replace(write, operation=operation, xpath=address) for address in addresses]


def _as_rc(code: int) -> Rc:
    return next((rc for rc in Rc if rc == code and rc != Rc.OK), Rc.ERROR)
