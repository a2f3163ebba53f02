# SPDX-License-Identifier: GPL-2.0-or-later
"""Posts a message to a webhook. No error repeats the webhook's address or the text of its answer."""

from __future__ import annotations

import base64
import contextlib
import http.client
import ipaddress
import os
import ssl
import string
import time
import urllib.request
from collections.abc import Mapping
from urllib.parse import SplitResult, parse_qs, quote, unquote_to_bytes

from ha import __version__
from ha.client.alerts.formats import Request, requests_for
from ha.client.alerts.model import DeliveryError, Notice, Refused
from ha.client.alerts.pauses import pause_s
from ha.config.alert_addresses import webhook_url
from ha.config.alert_parameters import format_of, proxy_fault, webhook_fault
from ha.lib.tls_client import verifying_context

_TEMPORARY = (407, 408, 425, 429)
"""The codes below 500 after which the same request may succeed."""


def post(notice: Notice, address: str, parameters: Mapping[str, str], timeout_s: float) -> None:
    """Post the message in the format that the alert's parameters choose. Raises DeliveryError, AddressError.

    A redirection is a failure, because following it would drop the message or send it to another host.
    """
    url = webhook_url(address)
    if fault := webhook_fault(parameters):
        raise DeliveryError(fault)
    opener = urllib.request.OpenerDirector()
    opener.add_handler(urllib.request.ProxyHandler(_proxies(url)))
    opener.add_handler(urllib.request.HTTPHandler())
    opener.add_handler(urllib.request.HTTPSHandler(context=verifying_context()))
    opener.add_handler(urllib.request.UnknownHandler())
    for request in requests_for(notice, parameters):
        _send(opener, _http_request(request, url), timeout_s, url.path, format_of(parameters))


def _send(
    opener: urllib.request.OpenerDirector,
    request: urllib.request.Request,
    timeout_s: float,
    path: str,
    format_name: str,
) -> None:
    try:
        with opener.open(request, timeout=timeout_s) as answer:
            code, headers = answer.status, answer.headers
    except OSError as error:
        cause = error.args[0] if error.args and isinstance(error.args[0], OSError) else error
        raise DeliveryError(_reason(cause, timeout_s)) from None
    except http.client.HTTPException:
        raise DeliveryError("the webhook's answer is not HTTP") from None
    if 200 <= code < 300:
        return
    text = f"the webhook has answered with HTTP {code} {http.client.responses.get(code, '')}".rstrip()
    if 300 <= code < 500 and code not in _TEMPORARY:
        raise Refused(text)
    raise DeliveryError(text, pause_s(headers, path, format_name, time.time()))


def _proxies(url: SplitResult) -> dict[str, str]:
    """Return the environment's proxy for this URL by its scheme, or nothing. urllib knows no networks in `no_proxy`."""
    settings = urllib.request.getproxies()
    proxy, exempt = settings.get(url.scheme), settings.get("no", "").split(",")
    if not proxy or urllib.request.proxy_bypass(url.netloc.rpartition("@")[2]):
        return {}
    for entry in exempt:
        with contextlib.suppress(ValueError):  # one of the two is a name
            if ipaddress.ip_address(url.hostname or "") in ipaddress.ip_network(entry.strip(), strict=False):
                return {}
    if fault := proxy_fault(proxy):
        raise DeliveryError(fault)
    return {url.scheme: proxy}


def _http_request(request: Request, url: SplitResult) -> urllib.request.Request:
    headers = {**request.headers, "User-Agent": f"heartbeat/{__version__}"}
    if url.username is not None:
        account = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(account).decode()}"
    host = ":".join(part.encode("idna").decode() for part in url.netloc.rpartition("@")[2].split(":"))
    given = parse_qs(url.query, keep_blank_values=True)
    added = (f"{name}={value}" for name, value in request.query.items() if name not in given)
    query = "&".join(filter(None, (url.query, *added)))
    target = quote(url._replace(netloc=host, query=query).geturl(), safe=string.punctuation)
    return urllib.request.Request(target, request.body, headers)


def _reason(error: OSError, timeout_s: float) -> str:
    if isinstance(error, TimeoutError):
        return f"the webhook has not answered within {timeout_s:g} s"
    if isinstance(error, ssl.SSLCertVerificationError):
        ca_file = os.environ.get("SSL_CERT_FILE", "")
        hint = f"; the agent cannot read {ca_file}" if ca_file and not os.access(ca_file, os.R_OK) else ""
        return f"the webhook's certificate is not trusted: {error.verify_message.partition(',')[0]}{hint}"
    return f"cannot reach the webhook: {error.strerror or error}"
