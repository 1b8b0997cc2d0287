apiVersion: v2
name: dohle
description: Dohle, a Kafka server, as one node or a KRaft cluster
type: application
version: 0.1.0
kubeVersion: ">=1.28.0-0"
