# SPDX-License-Identifier: GPL-2.0-or-later
"""The routes. Each file has one subject, and a function that takes its collaborators and returns a Router."""
