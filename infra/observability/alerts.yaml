# Prometheus alert rules for Patina. An alert with the severity `page` needs immediate attention, even at night.
groups:
  - name: patina-checkpoints
    rules:
      # One of a cluster's members takes an incremental checkpoint every ten seconds. All members report the same age,
      # so group these alerts by the label that identifies your cluster.
      - alert: PatinaCheckpointBehind
        expr: patina_checkpoint_behind_seconds > 60
        for: 30s
        labels:
          severity: page
        annotations:
          summary: The backup is {{ $value | humanizeDuration }} behind.
          description: >-
            If the region were lost now, the changes since the last checkpoint would be lost too. Check
            patina_checkpoint_failures_total, and test the store with `patina checkpoint doctor`.

      # A cluster takes a checkpoint every five minutes even if nothing has changed.
      - alert: PatinaCheckpointOld
        expr: patina_checkpoint_age_seconds > 600
        for: 1m
        labels:
          severity: page
        annotations:
          summary: The newest checkpoint is {{ $value | humanizeDuration }} old.
          description: >-
            No agent in the cluster is taking checkpoints. Read the agents' logs, and test the store with
            `patina checkpoint doctor`.

      # A full checkpoint is taken every day and test-restored within the hour.
      - alert: PatinaCheckpointUnverified
        expr: patina_checkpoint_verified_age_seconds > 26 * 3600
        for: 5m
        labels:
          severity: page
        annotations:
          summary: The newest checkpoint that passed a test restore is {{ $value | humanizeDuration }} old.
          description: >-
            Newer checkpoints may not be restorable. Run a test restore with `patina checkpoint verify --drill`. If
            objects are missing from the store, follow ops/runbooks/lost-bucket.md. If objects are damaged, follow
            ops/runbooks/damaged-checkpoint.md.

      # Pruning runs once a day, so a shorter window would miss its failures.
      - alert: PatinaCheckpointNotPruned
        expr: increase(patina_checkpoint_failures_total{work="prune"}[26h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: Old checkpoints are not being deleted.
          description: >-
            Check the agent's log for the cause. Run `patina checkpoint prune --dry-run` to see what would be deleted,
            and what is blocking the deletion.

      - alert: PatinaCheckpointFailing
        expr: increase(patina_checkpoint_failures_total[15m]) > 3
        labels:
          severity: ticket
        annotations:
          summary: An agent is repeatedly failing to {{ $labels.work }} checkpoints.
          description: >-
            Check the agent's log for the error code and the cause. The other agents continue their checkpoint work.

  - name: patina-members
    rules:
      # The second term limits the alert to Patina's targets, whatever their job is called.
      - alert: PatinaAgentDown
        expr: up == 0 and on (job, instance) max_over_time(patina_synced[1d])
        for: 2m
        labels:
          severity: page
        annotations:
          summary: An agent is not responding to Prometheus scrapes.
          description: >-
            While an agent is down, its machines receive no traffic unless their app has no healthy machines left. Read
            the agent's log with journalctl. If the host is lost, follow ops/runbooks/lost-node.md.

      - alert: PatinaNotSynced
        expr: patina_synced == 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: An agent has not caught up with its cluster since it started.
          description: >-
            The agent may be serving stale data. `GET /readyz` reports the cause, and `patina members` shows which
            members are reachable.

      - alert: PatinaChangesMissing
        expr: patina_whole == 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent is missing changes that its rows depend on, so it cannot take checkpoints.
          description: >-
            The agent that wrote the missing changes is probably down. Restart that agent, or evict it by following
            ops/runbooks/lost-node.md.

      - alert: PatinaQuarantine
        expr: patina_quarantined_changes > 0 or patina_map_quarantined_rows > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent has quarantined {{ $value }} changes or rows that it cannot apply.
          description: >-
            Run `patina quarantine list` to see why. Correct the rows or the schema, and then run
            `patina quarantine retry`.

      # Agents normally reject a little gossip traffic around a restart.
      - alert: PatinaGossipRefused
        expr: rate(patina_refused_total[5m]) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "An agent keeps rejecting gossip traffic: {{ $labels.reason }}."
          description: >-
            A host has an outdated key, a copied certificate or an incorrect gossip.advertise setting. Run
            `patina config check FILE` on that host.

      # A checkpoint and a test restore each need a copy of the database, and the write-ahead log may grow to 1 GiB.
      - alert: PatinaDiskLow
        expr: patina_disk_free_bytes < 2 * patina_database_bytes + 2 ^ 30
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent's disk has only {{ $value | humanize1024 }}B free.
          description: >-
            Enlarge the disk, or delete the old data directories that a restore has left behind. See
            ops/guide/operate/sizing.md for disk requirements.

      # Members compare their replicas every few seconds. If replicas differ after applying the same writes, the usual
      # cause is a damaged disk or a bug.
      - alert: PatinaCopiesDiffer
        expr: increase(patina_divergence_total[10m]) > 0
        labels:
          severity: page
        annotations:
          summary: Two replicas have applied the same writes but contain different rows, so checkpoints are paused.
          description: >-
            The agents merge their rows automatically, which resolves differences caused by a long network partition or
            a lost host. If the difference persists, run `patina verify` to find the divergent replica, and
            `patina verify --repair` to repair it from the other replicas. Patina then takes a full checkpoint
            automatically.

      # The agent starts logging warnings thirty days before its certificate expires. An expired certificate disconnects
      # only that member.
      - alert: PatinaCertificateExpires
        expr: patina_certificate_expires_timestamp_seconds{of="member"} - time() < 14 * 86400
        labels:
          severity: ticket
        annotations:
          summary: A member's certificate expires in {{ $value | humanizeDuration }}.
          description: >-
            Renew the certificate with `patina fleet renew` or `patina tls issue --ca DIR --out DIR --renew`. The agent
            loads the new files without a restart. If the host enrolled with a join token, it needs a running signer to
            renew its certificate.

      # Every member needs the new CA before the old CA expires. Otherwise, all members reject each other's connections.
      - alert: PatinaAuthorityExpires
        expr: patina_certificate_expires_timestamp_seconds{of="authority"} - time() < 90 * 86400
        labels:
          severity: ticket
        annotations:
          summary: A trusted CA certificate expires in {{ $value | humanizeDuration }}.
          description: >-
            Run `patina fleet rotate --region REGION`. To rotate the CA manually, create a new CA with
            `patina tls ca DIR --region REGION --replace`, and copy the new ca.crt to every member. For a region's CA,
            also copy it to borders.authorities on every router. Then renew all certificates (see
            ops/guide/operate/keys.md). Finally, remove the old CA from ca.crt and distribute the file again.

      # All agents in a cluster report the same credentials, starting thirty days before the credentials expire.
      - alert: PatinaCredentialExpires
        expr: max by (job, fault) (patina_findings{fault=~"expiring-(tokens|clients)"}) == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An active token, a join token or a client certificate expires soon.
          description: >-
            Run `patina status` to see which credentials are expiring. To extend a token without changing its secret,
            run `patina token extend ID --region REGION`. To issue a new client certificate, run
            `patina tls client --ca DIR --out DIR --name NAME --right read`. See ops/guide/operate/keys.md.

      # The certificate and key files do not match, are not currently valid, or are readable by other users. The agent
      # keeps using the files that it loaded earlier.
      - alert: PatinaSecurityFilesBad
        expr: patina_security_files_good == 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: An agent cannot load its certificate and key files.
          description: >-
            The agent's log identifies the file and the problem. The agent is still using the files that it loaded
            earlier, but would fail to restart. Run `patina tls issue --ca DIR --out DIR --renew`, and copy all four
            files to the host. See ops/guide/operate/keys.md.

      # The agent still sees other members as alive, but receives no changes from them, so its replica is becoming
      # stale.
      - alert: PatinaCutOff
        expr: patina_peers_reachable == 0 and on (instance) sum by (instance) (patina_members{state="alive"}) > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: An agent has no connection to any other member.
          description: >-
            The usual causes are an expired certificate (check with `patina tls show FILE`), a blocked TCP port or an
            incompatible release. The logs on both sides show which connection was rejected, and why.

      # These findings also make `patina status` fail, and turn the dashboard red.
      - alert: PatinaProblem
        expr: patina_findings{level="problem"} == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "An agent is reporting a problem: {{ $labels.fault }}."
          description: >-
            Run `patina status` for details and a suggested fix. See ops/guide/reference/findings.md for all
            problems and warnings.

      - alert: PatinaLeaseExpired
        expr: patina_conditions{finding="expired-lease"} > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: A scheduler has stopped renewing its lease.
          description: >-
            The scheduler's machines on this worker count as unhealthy. Start the scheduler, or delete its rows if it is
            permanently gone. See ops/guide/use/client.md.

      # Without this alert, a setup fault would go unnoticed until it affected a restart, a restore, the recovery from a
      # lost host, or a client.
      - alert: PatinaSetupFault
        expr: patina_findings{level="warning", fault!~"open-api|failing-apps|expiring-(authority|tokens|clients)"} == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "An agent is reporting a warning: {{ $labels.fault }}."
          description: >-
            Run `patina status` for details and a suggested fix. See ops/guide/reference/findings.md for all
            problems and warnings.

      # Every router reports the same count, so `max` combines them into one alert. An app whose machines were stopped
      # or deleted does not count, because it may have been scaled to zero on purpose.
      - alert: PatinaAppDown
        expr: max without (instance) (patina_down_apps) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "Apps without a healthy machine in any region, or in a region where they are local: {{ $value }}."
          description: >-
            The machines of these apps are drained, unreachable or failing their health checks. Run `patina status` to
            see the affected apps, the cause and a suggested fix.

      # An app does not count as failing if it was scaled to zero, drained or put into maintenance.
      - alert: PatinaAppFails
        expr: patina_failing_apps > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "Apps whose machines in one region are all failing their health checks: {{ $value }}."
          description: >-
            Requests for these apps are failing, unless the app is not local and another region serves it.
            `patina status` lists the apps, and `patina apps explain APP` shows their health checks. If all the checks
            failed at once, look for a shared dependency, such as a database.

      # A new machine fails until its first check succeeds, so this alert waits for longer than a usual deploy takes.
      - alert: PatinaAppMostlyFails
        expr: patina_mostly_failing_apps > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "Apps that are failing on half or more of their machines in one region: {{ $value }}."
          description: >-
            The remaining machines may be overloaded. `patina status` lists the apps and their hosts, and
            `patina apps explain APP` shows their health checks. If a deploy is in progress, consider stopping it.

      - alert: PatinaOpenApi
        expr: patina_setup_faults{fault="open-api"} == 1
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Any host that can reach this agent can change data and settings.
          description: >-
            Set api.access to `report` first, and then to `enforce`. Follow the steps in
            ops/guide/operate/upgrading.md#enforcing-access.

      # Two agents are running with the same node id, because a data directory was copied. The other members accept only
      # the agent that started later.
      - alert: PatinaMemberDoubled
        expr: patina_doubled == 1
        labels:
          severity: page
        annotations:
          summary: Two agents are running with the same node id, and the cluster is ignoring this agent.
          description: >-
            This agent is rejecting writes, and its data is becoming stale. `GET /readyz` reports the other agent's
            address. Stop the agent that runs on the copied data directory, and delete that directory. See
            ops/runbooks/copied-node.md.

      # A member is evicted after it has been down for a day. In clusters of up to 64 members, this also applies to a
      # member that is running but unreachable, for example because its certificate has expired.
      - alert: PatinaNothingForgotten
        expr: changes(patina_stable_rounds[6h]) == 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Tombstones of deleted rows are accumulating, because a member has not reported its replication progress for hours.
          description: >-
            Run `patina members` to find the member that is down or disconnected. Bring the member back online, or evict
            it with `patina workers remove NAME --keep-rows`.

  - name: patina-regions
    rules:
      # Each region sends a heartbeat every five seconds, and counts as stale after fifteen seconds without one. Every
      # router reports the same count, so `max` combines them into one alert.
      - alert: PatinaRegionSilent
        expr: max(patina_regions{grade=~"stale|expired"}) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "Regions whose heartbeats are not reaching the routers: {{ $value }}."
          description: >-
            Lookups may return stale data for apps in these regions. `GET /v1/regions` on a router lists the regions. If
            a region is running, check its publisher's log for the cause, such as an expired certificate, clock skew or
            a network partition. If the whole region is down, follow ops/runbooks/lost-region.md. If it is permanently
            gone, see ops/guide/operate/regions.md#retiring-a-region.

      - alert: PatinaPublicationsRefused
        expr: rate(patina_publications_refused_total[5m]) > 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "The routers keep rejecting a region's index updates: {{ $labels.reason }}."
          description: >-
            Other regions cannot discover this region's new apps. Check the log of the region's publisher for a
            suggested fix. See ops/guide/reference/errors.md for the error codes.

  - name: patina-xds
    rules:
      # The second term catches clients that rejected an update, but have since accepted a later one or reconnected.
      - alert: PatinaXdsRefused
        expr: patina_xds_refusing_clients > 0 or increase(patina_xds_refused_updates_total[15m]) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Envoy or gRPC clients are rejecting updates from {{ $labels.instance }}, and are still using outdated endpoints.
          description: >-
            The agent's log shows each client and why it rejected the update. See ops/guide/integrate/xds.md.

      - alert: PatinaXdsUnserved
        expr: increase(patina_xds_unserved_names_total[15m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: Envoy or gRPC clients are requesting apps that {{ $labels.instance }} is not serving to them.
          description: >-
            The agent's log shows the client, the app and the cause, such as a token that is restricted to other apps.
