#!/usr/bin/env bash
# Creates the namespace "logs" with what values.yaml refers to, and the clients' settings in /root/client.properties.
set -euo pipefail
cd /opt/keys
kubectl create namespace logs
kubectl label namespace logs pod-security.kubernetes.io/enforce=restricted
kubectl config set-context --current --namespace logs

kubectl create secret generic highwater-ca --from-file ca.crt
for name in highwater narrow external; do kubectl create secret tls $name-tls --cert $name.crt --key $name.key; done
kubectl create secret generic highwater-admin --from-literal "password=$(cat password)"
printf '%s\n' security.protocol=SASL_SSL ssl.truststore.location=/opt/keys/ca.crt sasl.username=admin \
	"sasl.password=$(cat password)" >/root/client.properties

kubectl apply -f - <<END
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
END
