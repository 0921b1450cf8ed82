#!/bin/sh
# Runs a Connect worker with the sink, until it is interrupted. BOOTSTRAP_SERVERS names the cluster.
set -eu
cd "$(dirname "$0")"

if [ ! -f state/start.json ]; then
	echo "the sink has no control topic: run prepare.py first" >&2
	exit 1
fi
CONTROL_TOPIC=$(lib/python/bin/python -c 'import json; print(json.load(open("state/start.json"))["control_topic"])')
export CONTROL_TOPIC STATE="$PWD/state" BOOTSTRAP_SERVERS="${BOOTSTRAP_SERVERS:-127.0.0.1:9092}"
exec java -Xmx1G -cp 'lib/connect/*' org.apache.kafka.connect.cli.ConnectStandalone worker.properties sink.properties
