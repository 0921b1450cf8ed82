#!/usr/bin/env bash
# Writes the keys of Kubernetes and of the brokers in the namespace "logs" to the current directory.
set -euo pipefail
openssl genrsa -out accounts.key 2048
openssl rand -hex 16 >password

new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2"
$new -subj /CN=cluster-ca -keyout ca.key -out ca.crt -addext keyUsage=critical,keyCertSign
issue() {
	$new -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
		-addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$2"
}
for name in highwater renewed; do issue $name 'DNS:highwater.logs.svc,DNS:*.logs.svc'; done
issue plain 'DNS:highwater.plain.svc,DNS:*.plain.svc'
issue narrow DNS:highwater.logs.svc
issue external IP:10.87.0.1
