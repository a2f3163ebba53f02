# SPDX-License-Identifier: GPL-2.0-or-later
"""Masks what agents printed under an earlier release, whose lrmd and stonithd did not mask it.

Such text stays in the CIB and in logs after an upgrade. It is searched only for the secrets of its own resource.
"""

from __future__ import annotations

from collections.abc import Collection

from lxml.etree import _Element as Element

from ha.client.declared_secrets import declared_secrets
from ha.client.masked_cib import secrets_of
from ha.masking import mask_output


class OldOutput:
    def __init__(self, cib: Element) -> None:
        self._cib = cib
        self._declared: Collection[str] | None = None
        self._primitives = {each.get("id", ""): each for each in cib.iterfind("configuration/resources//primitive")}
        self._reasons: dict[str, str] = {}
        """The exit reasons in the CIB that contain a secret, each with its masked form."""
        for history in cib.iterfind("status/node_state/lrm/lrm_resources/lrm_resource"):
            for reason in filter(None, (done.get("exit-reason") for done in history)):
                if (shown := self.of_resource(history.get("id", ""), reason)) != reason:
                    self._reasons[reason] = shown

    def in_sentence(self, text: str) -> str:
        """Return a sentence in which each quoted exit reason of the CIB is masked."""
        for reason, shown in self._reasons.items():
            text = text.replace(reason, shown)
        return text

    def of_resource(self, resource: str, output: str) -> str:
        """Return the masked output of a resource's agent."""
        primitive = self._primitives.get(resource.partition(":")[0])
        return output if primitive is None else mask_output(output, self._secrets_of(primitive))

    def of_fence_device(self, output: str) -> str:
        """Return the masked output of an unknown fence device."""
        devices = (each for each in self._primitives.values() if each.get("class") == "stonith")
        return mask_output(output, {secret for device in devices for secret in self._secrets_of(device)})

    def _secrets_of(self, primitive: Element) -> set[str]:
        if self._declared is None:
            self._declared = declared_secrets(None, self._cib)
        inherited = [each for parent in primitive.iterancestors() for each in parent.iterfind("instance_attributes")]
        templates = (each for each in self._cib.iter("template") if each.get("id") == primitive.get("template"))
        parts = (primitive, *inherited, *(templates if primitive.get("template") else ()))
        return {secret for part in parts for secret in secrets_of(part, self._declared)}
