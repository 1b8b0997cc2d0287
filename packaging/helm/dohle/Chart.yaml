apiVersion: v2
name: dohle
description: Dohle, a Kafka server, as one node or a KRaft cluster
type: application
version: 0.0.0  # `./dev package helm` sets it to Dohle's version.
kubeVersion: ">=1.28.0-0"
