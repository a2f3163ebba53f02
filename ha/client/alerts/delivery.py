# SPDX-License-Identifier: GPL-2.0-or-later
"""Hands a message to sendmail, or posts it to a webhook. No error repeats a webhook's address or its answer's text."""

from __future__ import annotations

import base64
import email.policy
import email.utils
import http.client
import ssl
import string
import subprocess
import tempfile
import urllib.request
from email.headerregistry import Address
from email.message import EmailMessage
from urllib.parse import quote, unquote_to_bytes

import msgspec

from ha import __version__
from ha.client.alerts.model import Notice
from ha.config.alert_addresses import Mailbox, mailbox, webhook_url

MAX_OUTPUT_BYTES = 500


class DeliveryError(Exception):
    """The receiver has not accepted a message."""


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


def post(notice: Notice, address: str, timeout_s: float) -> None:
    """Post the message as JSON. Raises DeliveryError, AddressError.

    A redirection is a failure, because following it would drop the message or send it to another host.
    """
    opener = urllib.request.OpenerDirector()
    for handler in (urllib.request.ProxyHandler, urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
        opener.add_handler(handler())
    opener.add_handler(urllib.request.UnknownHandler())
    try:
        with opener.open(_request(notice, address), timeout=timeout_s) as answer:
            code = answer.status
    except OSError as error:
        cause = error.args[0] if error.args and isinstance(error.args[0], OSError) else error
        raise DeliveryError(_reason(cause, timeout_s)) from None
    except http.client.HTTPException:
        raise DeliveryError("the webhook's answer is not HTTP") from None
    if not 200 <= code < 300:
        raise DeliveryError(f"the webhook has answered with HTTP {code} {http.client.responses.get(code, '')}".rstrip())


def _request(notice: Notice, address: str) -> urllib.request.Request:
    url = webhook_url(address)
    headers = {"Content-Type": "application/json", "User-Agent": f"heartbeat/{__version__}"}
    if url.username is not None:
        account = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(account).decode()}"
    host = ":".join(part.encode("idna").decode() for part in url.netloc.rpartition("@")[2].split(":"))
    target = quote(url._replace(netloc=host).geturl(), safe=string.punctuation)
    return urllib.request.Request(target, msgspec.json.encode(notice), headers)


def _reason(error: OSError, timeout_s: float) -> str:
    if isinstance(error, TimeoutError):
        return f"the webhook has not answered within {timeout_s:g} s"
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"the webhook's certificate is not trusted: {error.verify_message.partition(',')[0]}"
    return f"cannot reach the webhook: {error.strerror or error}"
