# SPDX-License-Identifier: GPL-2.0-or-later
"""An OCF agent whose parameters name the actions that fail, and a file that its start waits for."""

PATH = "/usr/lib/ocf/resource.d/test/failing"
AGENT = """#!/bin/sh
state=${HA_RSCTMP:-/run}/failing-$OCF_RESOURCE_INSTANCE
if [ "$1" = meta-data ]; then
    echo '<resource-agent name="failing"><parameters><parameter name="fails"/><parameter name="awaits"/>'
    echo '</parameters><actions/></resource-agent>'
    exit
fi
action=$1
[ "$1${OCF_RESKEY_CRM_meta_interval:-0}" != monitor0 ] || action=probe
echo "output of $action"
case ,$OCF_RESKEY_fails, in
*,$action,* | *,$action@$OCF_RESKEY_CRM_meta_on_node,*) echo "ocf-exit-reason:cannot $action" >&2; exit 1 ;;
esac
case $1 in
start)
    touch "$state"
    [ -z "$OCF_RESKEY_awaits" ] || touch "$OCF_RESKEY_awaits.waiting"
    until [ -e "${OCF_RESKEY_awaits:-/}" ]; do sleep 0.1; done ;;
stop) rm -f "$state" ;;
monitor) [ -e "$state" ] || exit 7 ;;
esac
"""
