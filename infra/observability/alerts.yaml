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
          summary: Changes have been waiting for a checkpoint for {{ $value | humanizeDuration }}.
          description: >-
            If the region were lost now, these changes would be lost, too. Check patina_checkpoint_failures_total, and run
            `patina checkpoint doctor` on the store.

      # A cluster takes a checkpoint every five minutes even if nothing has changed.
      - alert: PatinaCheckpointOld
        expr: patina_checkpoint_age_seconds > 600
        for: 1m
        labels:
          severity: page
        annotations:
          summary: The newest checkpoint is {{ $value | humanizeDuration }} old.
          description: No member takes checkpoints. Read the agents' logs, and run `patina checkpoint doctor` on the store.

      # A full checkpoint is taken every day and test-restored within the hour.
      - alert: PatinaCheckpointUnverified
        expr: patina_checkpoint_verified_age_seconds > 26 * 3600
        for: 5m
        labels:
          severity: page
        annotations:
          summary: The newest checkpoint that passed a test restore is {{ $value | humanizeDuration }} old.
          description: >-
            Newer checkpoints may not restore. Run `patina checkpoint verify --drill`. If objects are missing from the store, follow
            ops/runbooks/lost-bucket.md; if they are damaged, ops/runbooks/damaged-checkpoint.md.

      # Pruning runs once a day, so a shorter window would miss its failures.
      - alert: PatinaCheckpointNotPruned
        expr: increase(patina_checkpoint_failures_total{work="prune"}[26h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: Old checkpoints are not deleted.
          description: The agent's log says why. `patina checkpoint prune --dry-run` lists what would be deleted, and the objections.

      - alert: PatinaCheckpointFailing
        expr: increase(patina_checkpoint_failures_total[15m]) > 3
        labels:
          severity: ticket
        annotations:
          summary: An agent repeatedly fails to {{ $labels.work }} checkpoints.
          description: Its log has the error code and the reason. The other agents continue.

  - name: patina-members
    rules:
      # The second term limits the alert to Patina's targets, whatever their job is called.
      - alert: PatinaAgentDown
        expr: up == 0 and on (job, instance) max_over_time(patina_synced[1d])
        for: 2m
        labels:
          severity: page
        annotations:
          summary: An agent does not answer Prometheus.
          description: >-
            Its machines get no traffic. Read its log with journalctl. If the host is lost, follow ops/runbooks/lost-node.md.

      - alert: PatinaNotSynced
        expr: patina_synced == 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: An agent has not caught up with its cluster since its start.
          description: >-
            Its answers may be old. `GET /readyz` has the reason, and `patina members` shows whom it reaches.

      - alert: PatinaChangesMissing
        expr: patina_whole == 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent lacks changes that its rows depend on, and takes no checkpoints.
          description: >-
            The writer of those changes is probably down. Bring it back, or evict it: ops/runbooks/lost-node.md.

      - alert: PatinaQuarantine
        expr: patina_quarantined_changes > 0 or patina_map_quarantined_rows > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent ignores {{ $value }} changes or rows that it cannot apply.
          description: >-
            `patina quarantine list` has the reasons. Correct the rows or the schema, then run `patina quarantine retry`.

      # Agents normally reject a little gossip traffic around a restart.
      - alert: PatinaGossipRefused
        expr: rate(patina_refused_total[5m]) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "An agent keeps refusing gossip: {{ $labels.reason }}."
          description: >-
            A host has an old key, a copied certificate or a wrong gossip.advertise. Run `patina config check FILE` there.

      # A checkpoint and a test restore each need a copy of the database, and the write-ahead log may grow to 1 GiB.
      - alert: PatinaDiskLow
        expr: patina_disk_free_bytes < 2 * patina_database_bytes + 2 ^ 30
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: An agent's disk has only {{ $value | humanize1024 }}B free.
          description: >-
            Enlarge the disk, or delete data directories that a restore moved aside. ops/guide/operate/sizing.md has the sizes.

      # Members compare their replicas every few seconds. If replicas differ after applying the same writes, the usual
      # cause is a damaged disk or a bug.
      - alert: PatinaCopiesDiffer
        expr: increase(patina_divergence_total[10m]) > 0
        labels:
          severity: page
        annotations:
          summary: Two agents have the same versions but different rows, so no checkpoint is taken.
          description: >-
            The agents merge their rows, which ends a difference from a long cut or a lost host. If it lasts,
            `patina verify` names the odd copy, and `patina verify --repair` corrects it with the rows of the others. A full checkpoint
            follows on its own.

      # The agent starts logging warnings thirty days before its certificate expires. An expired certificate disconnects
      # only that member.
      - alert: PatinaCertificateExpires
        expr: patina_certificate_expires_timestamp_seconds{of="member"} - time() < 14 * 86400
        labels:
          severity: ticket
        annotations:
          summary: A member's certificate expires in {{ $value | humanizeDuration }}.
          description: Replace it with `patina fleet renew` or `patina tls issue --ca DIR --out DIR --renew`. The agent reads the new files without a restart. An enrolled host needs a running signer.

      # Every member needs the new CA before the old CA expires. Otherwise, all members reject each other's connections.
      - alert: PatinaAuthorityExpires
        expr: patina_certificate_expires_timestamp_seconds{of="authority"} - time() < 90 * 86400
        labels:
          severity: ticket
        annotations:
          summary: An authority that members trust expires in {{ $value | humanizeDuration }}.
          description: >-
            Run `patina fleet rotate --region REGION`. By hand: create a new authority with `patina tls ca DIR --region REGION --replace`, copy the new ca.crt to every member and, for a region, to
            borders.authorities of every global agent. Then renew all certificates (ops/guide/operate/keys.md). If that is done,
            remove the old authority from ca.crt and copy the file again.

      # All agents in a cluster report the same credentials, starting thirty days before the credentials expire.
      - alert: PatinaCredentialExpires
        expr: max by (job, fault) (patina_findings{fault=~"expiring-(tokens|clients)"}) == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: A token in use, a join token or a client's certificate expires soon.
          description: >-
            `patina status` names each. `patina token extend ID --region REGION` moves a token's end without a new secret, and `patina tls client --ca DIR --out DIR --name NAME --right read` makes
            another certificate (ops/guide/operate/keys.md).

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
            Its log names the file and the problem. The agent runs with the old files, but would not start again. Run
            `patina tls issue --ca DIR --out DIR --renew` and copy all four files (ops/guide/operate/keys.md).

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
            Usual causes are an expired certificate (`patina tls show FILE`), a blocked TCP port, or an incompatible release. The logs of
            both sides say which connection was refused, and why.

      # These findings also make `patina status` fail, and turn the dashboard red.
      - alert: PatinaProblem
        expr: patina_findings{level="problem"} == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "An agent has a problem: {{ $labels.fault }}."
          description: Run `patina status` for the details and the remedy. ops/guide/operate/monitoring.md#findings lists all findings.

      # Without this alert, a setup fault would go unnoticed until it affected a restart, a restore, the recovery from a
      # lost host, or a client.
      - alert: PatinaSetupFault
        expr: patina_findings{level="warning", fault!~"open-api|failing-apps|expiring-(authority|tokens|clients)"} == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "An agent has a warning: {{ $labels.fault }}."
          description: Run `patina status` for the details and the remedy. ops/guide/operate/monitoring.md#findings lists all findings.

      # Every router reports the same count, so `max` combines them into one alert. An app whose machines were stopped
      # or deleted does not count, because it may have been scaled to zero on purpose.
      - alert: PatinaAppDown
        expr: max without (instance) (patina_down_apps) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "Apps without a healthy machine in any region: {{ $value }}."
          description: >-
            Their machines are drained, unreachable or failing their health checks. Run `patina status` to see the apps, the cause and
            the remedy.

      # An app does not count as failing if it was scaled to zero, drained or put into maintenance.
      - alert: PatinaAppFails
        expr: patina_failing_apps > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "In one region, no machine of {{ $value }} apps passes its checks."
          description: >-
            Their traffic goes to other regions, or fails. `patina status` names the apps, and `patina apps explain APP` shows the
            checks. If all fail at once, look for something that they share, such as a database.

      # The API is open if api.access is not set, as in configuration files written for the first release.
      - alert: PatinaOpenApi
        expr: patina_setup_faults{fault="open-api"} == 1
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Every host that reaches this agent can change data and settings.
          description: Set api.access, first to `report` and then to `enforce`. ops/guide/operate/upgrading.md#enforcing-access has the steps.

      # Two agents are running with the same node id, because a data directory was copied. The other members accept only
      # the agent that started later.
      - alert: PatinaMemberDoubled
        expr: patina_doubled == 1
        labels:
          severity: page
        annotations:
          summary: Two agents run with the same node id, and the others ignore this one.
          description: >-
            This agent accepts no writes, and its data gets old. `GET /readyz` has the other agent's address. Stop the copy and delete
            its data directory: see ops/runbooks/copied-node.md.

      # A member is evicted after it has been down for a day. In clusters of up to 64 members, this also applies to a
      # member that is running but unreachable, for example because its certificate has expired.
      - alert: PatinaNothingForgotten
        expr: changes(patina_stable_rounds[6h]) == 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Records of deleted rows pile up, because a member has not reported its versions for hours.
          description: >-
            `patina members` shows members that are down or not connected. Bring the member back, or evict it with `patina workers
            remove NAME --keep-rows`.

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
          summary: "{{ $value }} regions send no heartbeats: answers about their apps are old."
          description: >-
            `GET /v1/regions` at a global agent lists them. If the region runs, the log of its publishing agent says why its heartbeats
            are refused: an expired certificate, a wrong clock or a cut network. If the whole region is down, follow
            ops/runbooks/lost-region.md. For a region that is gone for good, see ops/guide/operate/regions.md#retiring-a-region.

      - alert: PatinaPublicationsRefused
        expr: rate(patina_publications_refused_total[5m]) > 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "The global tier keeps refusing a region: {{ $labels.reason }}."
          description: >-
            Its new apps are not found. The log of the region's publishing agent has the remedy, and ops/guide/reference/errors.md the codes.

  - name: patina-xds
    rules:
      # The second term catches clients that rejected an update, but have since accepted a later one or reconnected.
      - alert: PatinaXdsRefused
        expr: patina_xds_refusing_clients > 0 or increase(patina_xds_refused_updates_total[15m]) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Envoy or gRPC clients refuse updates of {{ $labels.instance }}, and keep sending to old machines.
          description: >-
            The agent's log names each client and its reason: see ops/guide/integrate/xds.md.

      - alert: PatinaXdsUnserved
        expr: increase(patina_xds_unserved_names_total[15m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: Envoy or gRPC clients ask {{ $labels.instance }} for apps that it does not give them.
          description: >-
            The agent's log names the client, the app and the cause, such as a token that is limited to other apps.
