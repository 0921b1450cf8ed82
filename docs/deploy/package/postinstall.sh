#!/bin/sh
# Creates the service's user and directory. It neither starts nor restarts the broker: a cluster is upgraded one
# broker at a time.
set -e
getent group highwater >/dev/null || groupadd --system highwater
getent passwd highwater >/dev/null ||
	useradd --system --gid highwater --home-dir /var/lib/highwater --shell /usr/sbin/nologin highwater
[ -e /var/lib/highwater ] || install -d -o highwater -g highwater -m 0750 /var/lib/highwater
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
