# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB as a value: the document and its bytes, versions, validation, changes and queries."""
