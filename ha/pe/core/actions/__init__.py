# SPDX-License-Identifier: GPL-2.0-or-later
"""What is done: actions, what orders them, and what one means for the others."""
