# SPDX-License-Identifier: GPL-2.0-or-later
"""Signs requests to S3 with Signature Version 4. With that, an S3 object is an `HttpRegister`.

Source: Amazon S3 API Reference, "Signature Calculations for the Authorization Header".
"""

from __future__ import annotations

import hashlib
import hmac
import time
from collections.abc import Mapping
from urllib.parse import quote, unquote_to_bytes, urlsplit

from ha.ccm.io.credentials import read_credentials
from ha.ccm.io.http import HttpRegister
from ha.ccm.io.transport import Tls
from ha.lib.crypto import fips

KEY_ID, SECRET_KEY, SESSION_TOKEN = "aws_access_key_id", "aws_secret_access_key", "aws_session_token"
_KEY_PREFIX = "AWS4"


def s3_register(url: str, timeout_ms: int, tls: Tls, *, region: str, credentials: str) -> HttpRegister:
    """Return the register at `url`. The file `credentials` is read for each request, so keys can be rotated."""

    def sign(method: str, url: str, headers: dict[str, str], body: bytes) -> dict[str, str]:
        keys = read_credentials(credentials, (KEY_ID, SECRET_KEY), (SESSION_TOKEN,))
        if fips.is_enabled() and len(_KEY_PREFIX + keys[SECRET_KEY]) < fips.MIN_HMAC_KEY_BYTES:
            least = fips.MIN_HMAC_KEY_BYTES - len(_KEY_PREFIX)
            raise OSError(f"{credentials}: FIPS mode needs an {SECRET_KEY} of at least {least} characters")
        return signed_headers(method, url, headers, body, keys=keys, region=region, now_s=time.time())

    parts = urlsplit(url)
    canonical = parts._replace(path=quote(unquote_to_bytes(parts.path)))
    return HttpRegister(canonical.geturl(), timeout_ms, tls, sign)


def signed_headers(
    method: str, url: str, headers: dict[str, str], body: bytes, *, keys: Mapping[str, str], region: str, now_s: float
) -> dict[str, str]:
    """Return `headers` with the signature and the headers that it needs. `url` has a canonical path and no query."""
    parts = urlsplit(url)
    moment = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now_s))
    body_hash = hashlib.sha256(body).hexdigest()
    signed = {name.lower(): value for name, value in headers.items()}
    signed |= {"host": parts.netloc, "x-amz-date": moment, "x-amz-content-sha256": body_hash}
    if SESSION_TOKEN in keys:
        signed["x-amz-security-token"] = keys[SESSION_TOKEN]
    names = ";".join(sorted(signed))
    lines = "".join(f"{name}:{' '.join(value.split())}\n" for name, value in sorted(signed.items()))
    request = "\n".join((method, parts.path, "", lines, names, body_hash))
    scope = f"{moment[:8]}/{region}/s3/aws4_request"
    text = "\n".join(("AWS4-HMAC-SHA256", moment, scope, hashlib.sha256(request.encode()).hexdigest()))
    digest = (_KEY_PREFIX + keys[SECRET_KEY]).encode()
    for message in (*scope.split("/"), text):
        digest = hmac.digest(digest, message.encode(), "sha256")
    proof = f"Credential={keys[KEY_ID]}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    return signed | {"authorization": f"AWS4-HMAC-SHA256 {proof}"}
