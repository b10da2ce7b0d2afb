# Words that people search for, and that the heading of the right section lacks: synonyms, and the terms of etcd, Consul
# and ZooKeeper. The site's search treats them as part of that heading. The more words a heading has, the less each counts.

README.md:
  Quorate: quick start
clients/README.md:
  Client libraries: SDK, connection string
docs/using/tutorial.md:
  Tutorial: getting started
docs/using/etcd-and-consul.md:
  Commands: put, get, list keys, prefix, range
  What may surprise you: lease, revision, defrag
docs/using/failures.md:
  When things fail: connection loss, split brain
docs/using/znodes.md:
  Znodes: list children, data model
  TTL and heartbeats: key expiry
  Conditional writes (compare-and-swap): optimistic locking, atomic update
  Transactions: multi, txn, batch
docs/using/sessions.md:
  Sessions: lease keepalive
  Session timeout and expiry: expired
docs/using/consistency.md:
  Reads: stale, linearizable
  Watches: prefix, notifications
  Resume a watch: missed events, reconnect
docs/using/testing.md:
  Testing your service: unit, integration, embedded server
  With another language or a script: Testcontainers, CI
docs/using/acls.md:
  ACLs: permissions, RBAC
  Passwords: create user, digest auth
docs/operating/production.md:
  Going to production: best practices
  Three or five servers: cluster size
  The machines: hardware requirements, sizing
  Where to put the servers: availability zones
  Ports: firewall
docs/operating/starting.md:
  Bootstrap a cluster: three node setup
docs/operating/memory.md:
  Memory: usage, OOM, heap
docs/operating/disks.md:
  Snapshots and log compaction: purge, autopurge
docs/operating/networks.md:
  Slow and broken networks: multi datacenter, cross region
  Failure detection and the election timeout: heartbeat
docs/operating/security.md:
  Who may connect: enable authentication, auth
docs/operating/tls.md:
  TLS: enable SSL, mTLS
  Replacing certificates: rotate, renew
docs/operating/tenants.md:
  Tenants: namespace, multi-tenancy
docs/operating/monitoring.md:
  All servers side by side: cluster status, find leader
  Health checks and probes: liveness, readiness
  Alerts and dashboard: Grafana
docs/operating/events.md:
  Why was there an election, and why was a lock lost?: frequent leader changes
docs/operating/load.md:
  Who causes the load: high CPU, latency
docs/operating/membership.md:
  Cluster membership: dynamic reconfig, scale
  Add a member: node, observer, learner
  Remove a member: node
docs/operating/lost-disks.md:
  Replace one disk: failed node, dead member
  Disaster recovery after quorum loss: force new cluster
docs/operating/trouble.md:
  Troubleshooting: debug, connection refused
  A full disk: no space
docs/zookeeper/overview.md:
  Coming from ZooKeeper: migrate, migration
  Programs that were tried: Curator, kazoo, Kafka
docs/zookeeper/differences.md:
  Differences from ZooKeeper: compatibility
docs/reference/http.md:
  HTTP API: REST, pagination
docs/reference/errors.md:
  Errors and retries: retry, backoff
docs/reference/limits.md:
  Max value size and other sizes: request too large
  Open files: too many connections
docs/reference/performance.md:
  Performance: benchmark, throughput
