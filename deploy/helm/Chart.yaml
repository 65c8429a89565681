apiVersion: v2
name: ds
description: DistributedStorage, a durable, replicated data store for Redis clients
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.28.0-0"
keywords: [redis, database, key-value]
annotations:
  licenses: Apache-2.0
