# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource try` and `ha resource delete --abandon`."""
