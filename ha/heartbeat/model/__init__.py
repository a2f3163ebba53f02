# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's data and formats: ha.cf, authkeys, media and packets."""
