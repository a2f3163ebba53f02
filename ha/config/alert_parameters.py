# SPDX-License-Identifier: GPL-2.0-or-later
"""The parameters of the shipped alert agents. They reach the agent as environment variables of the same names."""

from __future__ import annotations

from collections.abc import Mapping

FORMAT, ROUTING_KEY, SENDER = "format", "routing_key", "from"
DEFAULT_FORMAT = "json"
FORMATS = (DEFAULT_FORMAT, "slack", "teams", "discord", "google-chat", "pagerduty", "alertmanager", "ntfy")
BEFORE_FORMATS = ("0.1.0", "0.2.0", "0.3.0")
"""The releases that know no formats, no stored secrets of alerts, and no alerts about readiness."""
PROXIES = ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY")
PARAMETERS: Mapping[str, tuple[str, ...]] = {
    "mail": (SENDER, "PATH"),
    "webhook": (FORMAT, ROUTING_KEY, *PROXIES, "no_proxy", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR"),
}


def format_of(parameters: Mapping[str, str]) -> str:
    """Return the format that is sent. An unknown one counts as the default, which release 0.3.0 sent for any."""
    return parameters[FORMAT] if parameters.get(FORMAT) in FORMATS else DEFAULT_FORMAT


def format_fault(name: str) -> str:
    """Return what is wrong with the name of a format, or "". The text is not repeated, since it may be a URL."""
    return "" if name in FORMATS else f"invalid format: expected one of {', '.join(FORMATS)}"


def proxy_fault(address: str) -> str:
    """Return what is wrong with the address of a proxy, or "". It may have a password, so it is not repeated."""
    scheme, has_scheme, _ = address.lower().partition("://")
    if has_scheme and scheme not in ("http", "https"):
        return "invalid proxy: expected an HTTP proxy such as http://proxy.example.org:3128; SOCKS is not supported"
    return ""


def webhook_fault(parameters: Mapping[str, str]) -> str:
    """Return why a webhook cannot be called in the format that these parameters choose, or ""."""
    if format_of(parameters) == "pagerduty" and not parameters.get(ROUTING_KEY):
        return f"the format pagerduty needs the parameter {ROUTING_KEY}, which is the service's integration key"
    return ""
