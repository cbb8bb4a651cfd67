/**
 * Defines the Prometheus metrics that every agent serves, for replication, membership, checkpoints, certificates and
 * the process. Counters are updated from the agent's inputs and effects, and gauges are read at each scrape. Labels
 * have a fixed set of values, and never name nodes, tables or SQL, so the number of series stays bounded.
 */
import type { Agent, AgentEvent, Effect, Input } from "@patina/replication";
import { Counter, Gauge, Registry } from "prom-client";
import { watchDisk, watchRequests } from "./load-metrics.js";
import { LoopDelay } from "./loop-delay.js";
import { Tally } from "./tally.js";

export interface MetricsSources {
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly role: "regional" | "global";
  readonly version: string;
  readonly upMs: () => number;
  readonly agent: Pick<
    Agent,
    | "members"
    | "reachable"
    | "hasSynced"
    | "freshness"
    | "isUnconfirmed"
    | "supersededBy"
    | "parkedBytes"
    | "stableRounds"
  >;
  readonly membership: () => { readonly localHealth: number; readonly sentBytes: number };
  readonly database: {
    quarantinedCount(): number;
    readonly isComplete: boolean;
    readonly owners: { doubtfulCount(): number };
    /** The versions that this replica has. `size` is the number of their origins. */
    readonly held: { readonly size: number; readonly missingCount: number };
  };
  /** Undefined if the cluster runs without encryption. */
  readonly security?: { status(): SecurityStatus };
}

export interface SecurityStatus {
  /** When this node's certificate expires, and when the first of its CAs does, in Unix ms. */
  readonly memberExpiresMs: number;
  readonly authorityExpiresMs: number;
  /** The epochs of the key that encrypts datagrams, and of the newest accepted key. They differ during a rotation. */
  readonly sealingEpoch: number;
  readonly newestEpoch: number;
  /** False if the files were unusable at the last check. */
  readonly areFilesGood: boolean;
}

/** The state of the cluster's checkpoints. An age is infinite if there is no such checkpoint. */
export interface CheckpointStats {
  readonly ageSeconds: number;
  /** How long changes have waited for a checkpoint; 0 without such changes. */
  readonly behindSeconds: number;
  /** The age of the newest full checkpoint that passed a test restore. */
  readonly verifiedAgeSeconds: number;
  /** The duration of this agent's last test restore. */
  readonly drillSeconds: number | undefined;
  /** Failures since the start, by kind of work. */
  readonly failures: Readonly<Record<string, number>>;
}

export class AgentMetrics {
  readonly registry = new Registry();
  readonly onAnswered = watchRequests(this.registry);
  readonly #inputs = new Tally(
    this.registry,
    "patina_inputs_total",
    "Writes, messages, timers and other inputs that the agent handled, by kind.",
    "kind",
  );
  readonly #effects = new Tally(
    this.registry,
    "patina_effects_total",
    "Sends, timers and other actions that the agent requested, by kind.",
    "kind",
  );
  readonly #events = new Tally(
    this.registry,
    "patina_events_total",
    "Events of membership and replication, such as an eviction, by kind.",
    "kind",
  );
  readonly #sentBytes = new Tally(
    this.registry,
    "patina_sent_bytes_total",
    "Bytes sent to members, by transport: stream or udp.",
    "transport",
  );
  readonly #writes = new Tally(
    this.registry,
    "patina_writes_total",
    "Local transactions, by result: ok or an error code.",
    "result",
  );
  readonly #rows = new Tally(
    this.registry,
    "patina_rows_changed_total",
    "Rows changed, by source of the change, such as local or remote.",
    "source",
  );
  readonly #divergence = this.#counter(
    "patina_divergence_total",
    "Peers with the same versions but different rows. Must stay 0.",
  );
  readonly #fenced = this.#counter(
    "patina_fenced_writes_total",
    "Writes rejected because the row had a new owner, by writer: self or other.",
    "writer",
  );
  readonly #refused = this.#counter(
    "patina_refused_total",
    "Datagrams and streams that no member of this cluster can have sent or opened, by transport and reason.",
    "transport",
    "reason",
  );
  readonly #apiRefused = this.#counter(
    "patina_api_refused_total",
    "HTTP requests refused because of their sender, by code.",
    "code",
  );
  readonly #doubtful = this.#counter(
    "patina_doubtful_rows_total",
    "Rows that two workers claimed at the same time, since the start.",
  );

  readonly #membership: MetricsSources["membership"];
  /** The total of UDP bytes at the last scrape. */
  #datagramBytes = 0;
  /** Callbacks that copy other components' counts into counters before each scrape. */
  readonly #beforeText: (() => void)[] = [];

  constructor(sources: MetricsSources) {
    this.#membership = sources.membership;
    const { cluster, role, version } = sources;
    const info = { cluster: cluster.name, generation: String(cluster.generation), role, version };
    new Gauge({
      name: "patina_info",
      help: "Always 1. Its labels are cluster, generation, role and version.",
      labelNames: Object.keys(info),
      registers: [this.registry],
    }).set(info, 1);
    this.#addGauges(sources);
    if (sources.security !== undefined) this.#addSecurityGauges(sources.security);
    this.#addProcessGauges();
    // Start these series at 0, so that they exist before their first event.
    this.#divergence.inc(0);
    this.#doubtful.inc(0);
    for (const writer of ["self", "other"]) this.#fenced.inc({ writer }, 0);
  }

  observe(input: Input, effects: readonly Effect[]): void {
    this.#inputs.add(input.kind);
    if (input.kind === "refused") {
      const { transport, reason, times } = input;
      this.#refused.inc({ transport, reason }, times);
    }
    for (const effect of effects) {
      this.#effects.add(effect.kind);
      if (effect.kind === "send") this.#sentBytes.add("stream", effect.bytes.length);
      else if (effect.kind === "outcome") this.#writes.add(effect.outcome.ok ? "ok" : effect.outcome.error.code);
      else if (effect.kind === "event") this.#onEvent(effect.event);
    }
  }

  async text(): Promise<string> {
    const { sentBytes } = this.#membership(); // Counted in the membership thread.
    this.#sentBytes.add("udp", sentBytes - this.#datagramBytes);
    this.#datagramBytes = sentBytes;
    for (const update of this.#beforeText) update();
    return this.registry.metrics();
  }

  /** Adds the checkpoint metrics. Call it if an object store is configured. */
  watchCheckpoints(readStats: () => CheckpointStats): void {
    const registers = [this.registry];
    const addGauge = (name: string, help: string, value: (stats: CheckpointStats) => number | undefined): void => {
      new Gauge({
        name,
        help,
        registers,
        collect() {
          const currentValue = value(readStats());
          // A gauge starts at 0, which would look like a measurement.
          if (currentValue === undefined) this.remove();
          else this.set(currentValue);
        },
      });
    };
    addGauge("patina_checkpoint_age_seconds", "Seconds since the cluster's newest checkpoint.", (it) => it.ageSeconds);
    addGauge(
      "patina_checkpoint_behind_seconds",
      "How long changes have been waiting for a checkpoint.",
      (it) => it.behindSeconds,
    );
    addGauge(
      "patina_checkpoint_verified_age_seconds",
      "Seconds since the newest full checkpoint that passed a test restore.",
      (it) => it.verifiedAgeSeconds,
    );
    addGauge("patina_checkpoint_drill_seconds", "Duration of this agent's last test restore.", (it) => it.drillSeconds);
    const failures = this.#counter(
      "patina_checkpoint_failures_total",
      "Failed checkpoint work of this agent, by work: take, drill, check or prune.",
      "work",
    );
    // The statistics hold totals, but a counter takes only increments.
    const totalsAtLastScrape: Record<string, number> = {};
    this.#beforeText.push(() => {
      for (const [work, times] of Object.entries(readStats().failures)) {
        failures.inc({ work }, times - (totalsAtLastScrape[work] ?? 0));
        totalsAtLastScrape[work] = times;
      }
    });
  }

  watchDisk(databasePath: string): void {
    watchDisk(this.registry, databasePath);
  }

  onApiRefused(code: string): void {
    this.#apiRefused.inc({ code });
  }

  /** `count` returns the number of clients that `api.access = enforce` would reject. */
  watchUnfitCallers(count: () => number): void {
    new Gauge({
      name: "patina_api_unfit_callers",
      help: "Callers of the HTTP API that api.access = enforce would refuse. GET /v1/callers lists them.",
      registers: [this.registry],
      collect() {
        this.set(count());
      },
    });
  }

  /** `severities` lists every possible finding, and `found` returns the current ones. */
  watchFindings(severities: Readonly<Record<string, string>>, found: () => { has(fault: string): boolean }): void {
    new Gauge({
      name: "patina_setup_faults",
      help: "1 while this agent has a fault, by fault. GET /readyz describes it.",
      labelNames: ["fault"],
      registers: [this.registry],
      collect() {
        for (const fault of Object.keys(severities)) this.set({ fault }, found().has(fault) ? 1 : 0);
      },
    });
    new Gauge({
      name: "patina_findings",
      help: "The present faults of patina_setup_faults, by fault and level: problem, warning or note.",
      labelNames: ["fault", "level"],
      registers: [this.registry],
      collect() {
        this.reset();
        for (const [fault, level] of Object.entries(severities)) if (found().has(fault)) this.set({ fault, level }, 1);
      },
    });
  }

  #onEvent(event: AgentEvent): void {
    this.#events.add(event.kind);
    if (event.kind === "refused" && event.code !== undefined) {
      this.#refused.inc({ transport: "stream", reason: event.code });
    }
    if (event.kind === "divergence") this.#divergence.inc();
    if (event.kind === "fenced") this.#fenced.inc({ writer: event.isOurs ? "self" : "other" });
    if (event.kind === "doubtful") this.#doubtful.inc();
    if (event.kind === "changed") this.#rows.add(event.source, event.rows.length);
  }

  #addGauges({ upMs, agent, membership, database }: MetricsSources): void {
    const registers = [this.registry];
    const states = ["alive", "suspect", "dead", "left"];
    new Gauge({
      name: "patina_members",
      help: "Other members of the cluster, by state: alive, suspect, dead or left.",
      labelNames: ["state"],
      registers,
      collect() {
        for (const state of states)
          this.set({ state }, agent.members().filter((member) => member.state === state).length);
      },
    });
    const addGauge = (name: string, help: string, value: () => number): void => {
      new Gauge({
        name,
        help,
        registers,
        collect() {
          this.set(value());
        },
      });
    };
    addGauge("patina_peers_reachable", "Members with an open stream.", () => agent.reachable().length);
    addGauge(
      "patina_stale",
      "1 while this replica may be missing changes, so that its responses report a growing age.",
      () => (agent.freshness.staleSinceMs === undefined ? 0 : 1),
    );
    addGauge(
      "patina_members_late",
      "Members whose latest writes may be missing here.",
      () => agent.freshness.late.size,
    );
    addGauge("patina_synced", "1 once caught up with a peer since the start.", () => (agent.hasSynced ? 1 : 0));
    addGauge(
      "patina_unconfirmed",
      "1 while this agent accepts writes although no peer has confirmed that its data is current.",
      () => (agent.isUnconfirmed ? 1 : 0),
    );
    addGauge(
      "patina_doubled",
      "1 while another agent runs with this node's id and the others accept only that one.",
      () => (agent.supersededBy === undefined ? 0 : 1),
    );
    addGauge(
      "patina_local_health",
      "0 is healthy; grows while this node finds itself slow.",
      () => membership().localHealth,
    );
    addGauge("patina_parked_bytes", "Bytes of received changes that wait for earlier ones.", () => agent.parkedBytes);
    addGauge(
      "patina_stable_rounds",
      "How often since the start all members have reported which versions they hold.",
      () => agent.stableRounds,
    );
    addGauge("patina_quarantined_changes", "Changes that could not be applied.", () => database.quarantinedCount());
    addGauge(
      "patina_whole",
      "1 while this agent has every change that its rows depend on. At 0 it takes no checkpoints.",
      () => (database.isComplete ? 1 : 0),
    );
    addGauge("patina_doubtful_rows", "Rows that two workers claim now.", () => database.owners.doubtfulCount());
    addGauge("patina_origins", "Databases whose changes this agent knows.", () => database.held.size);
    addGauge("patina_uptime_seconds", "Seconds since this agent's start.", () => Math.floor(upMs() / 1000));
    addGauge("patina_gap_versions", "Versions known to be missing.", () => database.held.missingCount);
  }

  #addSecurityGauges(security: { status(): SecurityStatus }): void {
    const registers = [this.registry];
    new Gauge({
      name: "patina_certificate_expires_timestamp_seconds",
      help: "When this member's certificate (of=member) and the first of its CAs (of=authority) expire.",
      labelNames: ["of"],
      registers,
      collect() {
        const { memberExpiresMs, authorityExpiresMs } = security.status();
        this.set({ of: "member" }, memberExpiresMs / 1000);
        this.set({ of: "authority" }, authorityExpiresMs / 1000);
      },
    });
    new Gauge({
      name: "patina_key_epoch",
      help: "The epoch of the key that encrypts datagrams (key=sealing), and the newest accepted one (key=newest).",
      labelNames: ["key"],
      registers,
      collect() {
        const { sealingEpoch, newestEpoch } = security.status();
        this.set({ key: "sealing" }, sealingEpoch);
        this.set({ key: "newest" }, newestEpoch);
      },
    });
    new Gauge({
      name: "patina_security_files_good",
      help: "1 if the certificate and key files could be loaded at the last check, else 0.",
      registers,
      collect() {
        this.set(security.status().areFilesGood ? 1 : 0);
      },
    });
  }

  #addProcessGauges(): void {
    const registers = [this.registry];
    const delay = new LoopDelay();
    new Gauge({
      name: "patina_event_loop_delay_p99_seconds",
      help: "Event loop delay since the last scrape, 99th percentile.",
      registers,
      collect() {
        this.set(delay.takeP99Seconds());
      },
    });
    new Gauge({
      name: "patina_resident_memory_bytes",
      help: "Resident memory of the process.",
      registers,
      collect() {
        this.set(process.memoryUsage.rss());
      },
    });
  }

  #counter<L extends string>(name: string, help: string, ...labelNames: L[]): Counter<L> {
    return new Counter({ name, help, labelNames, registers: [this.registry] });
  }
}
