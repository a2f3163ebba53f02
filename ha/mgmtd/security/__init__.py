# SPDX-License-Identifier: GPL-2.0-or-later
"""Who may do what through mgmtd, and how much of it. A request passes these in order:

connections     number of connections, time for headers, TLS        tls, certificates
gate.protect    Host, Origin, token or cookie, rate                 origins, logins, known_tokens, sessions
gate.guard      role, CSRF header, body                             access, exchange
the route       logged if it changes; ended with its token          change_log, streams
"""
