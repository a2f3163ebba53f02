# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd's TLS connections, which serve the requests of `ha.remote.model.channel` without blocking the loop.

adapter   the shell adapter: the table of channels, and name resolution
opening   the steps of an Open: TCP to each address in turn, then the handshake
stream    an established channel: reading, and the queue of unsent records
gnutls    the binding to GnuTLS. Python's `ssl` has no pre-shared keys before 3.13, and OpenSSL's end at 512 bytes
key       the key file
trial     one blocking attempt to connect, for commands
"""
