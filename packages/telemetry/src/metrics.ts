/**
 * Defines the Prometheus metrics that every agent serves, for replication, membership, checkpoints, certificates and
 * the process. Counters are updated from the agent's inputs and effects, and gauges are read at each scrape. Labels
 * have a fixed set of values, and never name nodes, tables or SQL, so the number of series stays bounded.
 */
import type { AgentEvent, Effect, Input } from "@patina/replication";
import { Counter, Gauge, Registry } from "@prometheus-io/client";
import { addCheckpointMetrics, type CheckpointStats } from "./checkpoint-metrics.ts";
import { addProcessGauges, addDiskGauges, addRequestMetrics } from "./load-metrics.ts";
import { addReplicaGauges, type ReplicaSources } from "./replica-gauges.ts";
import { addSecurityGauges, type SecurityStatus } from "./security-gauges.ts";
import { Tally } from "./tally.ts";

export interface MetricsSources extends ReplicaSources {
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly role: "regional" | "global";
  readonly version: string;
  /** Undefined if the cluster runs without encryption. */
  readonly security?: { status(): SecurityStatus };
}

export class AgentMetrics {
  readonly registry = new Registry();
  /** Records an HTTP request that the agent has answered. */
  readonly onAnswered = addRequestMetrics(this.registry);
  // A `Tally` is a counter with one label that is cheap enough for frequent events.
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
  readonly #writesByFormerOwners = this.#counter(
    "patina_fenced_writes_total",
    "Writes rejected because the row had a new owner, by writer: self or other.",
    "writer",
  );
  readonly #refusedPeerTraffic = this.#counter(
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
  readonly #rowsClaimedTwice = this.#counter(
    "patina_doubtful_rows_total",
    "Rows that two workers claimed at the same time, since the start.",
  );

  readonly #membership: MetricsSources["membership"];
  #udpBytesAtLastScrape = 0;
  /** Callbacks that copy other components' counts into counters before each scrape. */
  readonly #beforeScrape: (() => void)[] = [];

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
    addReplicaGauges(this.registry, sources);
    if (sources.security !== undefined) addSecurityGauges(this.registry, sources.security);
    addProcessGauges(this.registry);
    // Start these series at 0, so that they exist before their first event.
    this.#divergence.inc(0);
    this.#rowsClaimedTwice.inc(0);
    for (const writer of ["self", "other"]) this.#writesByFormerOwners.inc({ writer }, 0);
  }

  /** Counts one step of the replication state machine: an input, and the actions (effects) that it has caused. */
  observe(input: Input, effects: readonly Effect[]): void {
    this.#inputs.add(input.kind);
    if (input.kind === "refused") {
      const { transport, reason, times } = input;
      this.#refusedPeerTraffic.inc({ transport, reason }, times);
    }
    for (const effect of effects) {
      this.#effects.add(effect.kind);
      if (effect.kind === "send") this.#sentBytes.add("stream", effect.bytes.length);
      else if (effect.kind === "outcome") this.#writes.add(effect.outcome.ok ? "ok" : effect.outcome.error.code);
      else if (effect.kind === "event") this.#onEvent(effect.event);
    }
  }

  /** Returns the response to a scrape. */
  async text(): Promise<string> {
    const { sentBytes } = this.#membership(); // Counted in the membership thread.
    this.#sentBytes.add("udp", sentBytes - this.#udpBytesAtLastScrape);
    this.#udpBytesAtLastScrape = sentBytes;
    for (const update of this.#beforeScrape) update();
    return this.registry.metrics();
  }

  /** Call it only if an object store is configured. */
  addCheckpointMetrics(readStats: () => CheckpointStats): void {
    const updateFailures = addCheckpointMetrics(this.registry, readStats);
    this.#beforeScrape.push(updateFailures);
  }

  addDiskGauges(databasePath: string): void {
    addDiskGauges(this.registry, databasePath);
  }

  onApiRefused(code: string): void {
    this.#apiRefused.inc({ code });
  }

  /** `count` returns the number of clients that `api.access = enforce` would reject. */
  addUnfitCallersGauge(count: () => number): void {
    new Gauge({
      name: "patina_api_unfit_callers",
      help: "Callers of the HTTP API that api.access = enforce would refuse. GET /v1/callers lists them.",
      registers: [this.registry],
      collect() {
        this.set(count());
      },
    });
  }

  /**
   * Exports the agent's health warnings, which the metrics call both "faults" and "findings". `severities` lists every
   * possible warning, and `found` returns the active ones. The first gauge has a 0 or 1 for every warning, and the
   * second has only the active warnings, with their severity.
   */
  addFindingGauges(severities: Readonly<Record<string, string>>, found: () => { has(fault: string): boolean }): void {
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
      this.#refusedPeerTraffic.inc({ transport: "stream", reason: event.code });
    }
    if (event.kind === "divergence") this.#divergence.inc();
    if (event.kind === "fenced") this.#writesByFormerOwners.inc({ writer: event.isOurs ? "self" : "other" });
    if (event.kind === "doubtful") this.#rowsClaimedTwice.inc();
    if (event.kind === "changed") this.#rows.add(event.source, event.rows.length);
  }

  #counter<L extends string>(name: string, help: string, ...labelNames: L[]): Counter<L> {
    return new Counter({ name, help, labelNames, registers: [this.registry] });
  }
}
