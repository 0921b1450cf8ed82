#!/bin/sh
# Stops the broker on removal, but not on an upgrade. The data and the user stay. dpkg passes "remove", and rpm 0.
set -e
if [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
	systemctl disable --now highwater.service
fi
