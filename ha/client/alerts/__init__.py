# SPDX-License-Identifier: GPL-2.0-or-later
"""Alerts: the verbs of `ha alert`, and the shipped agents `mail` and `webhook`.

A shipped agent is not called for each event. The DC calls it for a review (`ha.crm.core.dc.alert_reviews`), once
for each recipient. The agent compares the status and the time line with the recipient's history, which records what
has been reported, and sends the difference.

configuration  lists, adds and deletes alerts
sample         runs an agent as lrmd does, with a sample message
review         one review: reads, decides, stores and sends
courier        sends, and records the outcome for the status
model          the history and the messages                            pure
evidence       the failures and errors in the time line and the status  pure
cases          decides which messages about these are due              pure
threats        the same for the warnings about readiness               pure
firing         how long Alertmanager's alerts fire and are repeated     pure
wording        the messages' text                                      pure
release_0_3    the history as that release stores and reads it         pure
formats        the requests that each kind of service takes            pure
pauses         the wait that a webhook's answer asks for                pure
mail, webhook  sendmail and HTTP
"""
