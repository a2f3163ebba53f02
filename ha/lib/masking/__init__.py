# SPDX-License-Identifier: GPL-2.0-or-later
"""The one rule for which values are secret, and the one function that masks them. Everything here is pure.

A secret is recognized in two ways.

* By its place: the value of a parameter named `password`, or the `x` in `password=x`, `-p x` and `https://me:x@host`.
  The result depends only on the text itself, so any text can be masked in this way.
* By its value: a known secret is searched for in other text. The result shows whether the text contained the secret, so
  a caller could test guesses. Only what the cluster has stored or an agent has printed is searched, never a request.

    names     which parameters are secret, by name or by the agent's metadata
    embedded  the secrets inside a value: in URLs, assignments and command-line options
    text      `mask`, and the secret values of a set of parameters
"""

from ha.lib.masking.names import ACCOUNT_NAME, declared_secret, is_counter, is_secret_name
from ha.lib.masking.text import MASK, RECIPIENT, STORED, mask, mask_output, mask_value, occurring, secrets_in

__all__ = [
    "ACCOUNT_NAME", "MASK", "RECIPIENT", "STORED", "declared_secret", "is_counter", "is_secret_name", "mask",
    "mask_output", "mask_value", "occurring", "secrets_in",
]  # fmt: skip
