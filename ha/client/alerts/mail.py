# SPDX-License-Identifier: GPL-2.0-or-later
"""Hands a message to sendmail."""

from __future__ import annotations

import email.policy
import email.utils
import subprocess
import tempfile
from email.headerregistry import Address
from email.message import EmailMessage

from ha.client.alerts.model import DeliveryError, Notice
from ha.config.alert_addresses import Mailbox, mailbox

MAX_OUTPUT_BYTES = 500


def send_mail(notice: Notice, recipient: str, sender: str, timeout_s: float) -> None:
    """Run the sendmail on the PATH, which chooses the sender if that is "". Raises DeliveryError, AddressError."""
    to, origin = mailbox(recipient), mailbox(sender) if sender else None
    command = ["sendmail", "-i", *(("-f", origin.address) if origin else ()), "--", to.address]
    try:
        with tempfile.TemporaryFile() as output:  # a pipe would stay open while a child of sendmail delivers
            done = subprocess.run(
                command, input=_mail(notice, to, origin), stdout=output, stderr=output, timeout=timeout_s, check=False
            )
            output.seek(0)
            printed = " ".join(output.read(MAX_OUTPUT_BYTES).decode(errors="replace").split())
    except subprocess.TimeoutExpired as error:
        raise DeliveryError(f"sendmail has not finished within {timeout_s:g} s") from error
    except OSError as error:
        raise DeliveryError(f"cannot run sendmail: {error.strerror}") from error
    if done.returncode:
        raise DeliveryError(f"sendmail has exited with {done.returncode}" + (f": {printed}" if printed else ""))


def _mail(notice: Notice, to: Mailbox, origin: Mailbox | None) -> bytes:
    boxes = {"To": to} | ({"From": origin} if origin else {})
    message = EmailMessage(email.policy.default.clone(utf8=not all(each.address.isascii() for each in boxes.values())))
    for header, box in boxes.items():
        user, _, domain = box.address.partition("@")
        message[header] = Address(_literal(box.name), user, domain)
    message["Subject"] = _literal(notice.subject)
    message["Date"] = email.utils.formatdate(notice.at_ms / 1000, localtime=True)
    message["Auto-Submitted"] = "auto-generated"
    message.set_content(notice.text, cte="7bit" if notice.text.isascii() else "quoted-printable")
    return message.as_bytes()


def _literal(text: str) -> str:
    """Return text for a header. What looks like an encoded word of RFC 2047 would be decoded, perhaps to a newline."""
    return " ".join(text.splitlines()).replace("=?", "= ?")
