apiVersion: v2
name: rpk
description: A Kafka-compatible cluster with TLS, SASL and an operator for restarts, scaling, topics, users and schemas
version: 0.2.0
kubeVersion: ">=1.29.0-0"
