# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha keys rotate`: `steps` coordinates, and sends `requests` that `node` serves on each node."""
