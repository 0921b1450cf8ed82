apiVersion: v2
name: highwater
description: A replicated, partitioned log that speaks the Kafka protocol
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
