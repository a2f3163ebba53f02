# SPDX-License-Identifier: GPL-2.0-or-later
from ha.cli import entry

entry.crm_simulate()
