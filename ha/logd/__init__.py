# SPDX-License-Identifier: GPL-2.0-or-later
"""logd collects the log lines of all workers, and writes them to files or syslog. No worker ever waits for it."""
