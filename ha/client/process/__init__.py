# SPDX-License-Identifier: GPL-2.0-or-later
"""What the process of a command needs: its `clock`, its `signals`, its `audit` log and the `remote_shell`."""
