# SPDX-License-Identifier: GPL-2.0-or-later
"""Alerts: the verbs of `ha alert`, and the shipped agents `mail` and `webhook`.

A shipped agent is not called for each event. The DC calls it for a review (`ha.crm.core.dc.alert_reviews`), once
for each recipient. The agent compares the status and the time line with the recipient's ledger, which records what has
been reported, and sends the difference.

configuration  lists, adds and deletes alerts
sample         runs an agent as lrmd does, with a sample message
review         one review: reads, decides, stores and sends
model          the ledger and the messages                             pure
evidence       the failures and errors in the time line and the status  pure
cases          decides which messages are due                          pure
wording        their text                                              pure
delivery       sendmail and HTTP
"""
