# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB on disk and in shared memory. Any process may use the modules that read; only the cib worker writes."""
