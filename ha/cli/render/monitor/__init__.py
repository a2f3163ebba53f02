# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's status in the forms of `crm_mon`: text, XML and HTML."""
