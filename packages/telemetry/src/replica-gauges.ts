/**
 * Registers the Prometheus gauges for an agent's membership and replication: which members it can reach, and whether
 * its replica has all changes. `AgentMetrics` calls this once, and each gauge reads its value at every scrape.
 */
import type { ReplicaState } from "@patina/base";
import type { Agent } from "@patina/replication";
import { Gauge, type Registry } from "@prometheus-io/client";

export interface ReplicaSources {
  readonly upMs: () => number;
  readonly agent: Pick<
    Agent,
    "members" | "reachable" | "freshness" | "isDiskUnconfirmed" | "parkedBytes" | "stableRounds"
  >;
  readonly replica: ReplicaState;
  readonly membership: () => { readonly localHealth: number; readonly sentBytes: number };
  readonly database: {
    quarantinedCount(): number;
    readonly owners: { contestedCount(): number };
    /** The versions that this replica has. `size` is the number of their origins. */
    readonly held: { readonly size: number; readonly missingCount: number };
  };
}

export function addReplicaGauges(registry: Registry, sources: ReplicaSources): void {
  const { upMs, agent, replica, membership, database } = sources;
  const registers = [registry];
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
    () => (replica.is("stale") ? 1 : 0),
  );
  addGauge("patina_members_late", "Members whose latest writes may be missing here.", () => agent.freshness.late.size);
  addGauge("patina_synced", "1 once caught up with a peer since the start.", () => (replica.is("behind") ? 0 : 1));
  addGauge(
    "patina_unconfirmed",
    "1 while this agent accepts writes although no peer has confirmed that its data is current.",
    () => (agent.isDiskUnconfirmed ? 1 : 0),
  );
  addGauge(
    "patina_doubled",
    "1 while another agent runs with this node's id and the others accept only that one.",
    () => (replica.is("superseded") ? 1 : 0),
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
    () => (replica.is("incomplete") ? 0 : 1),
  );
  addGauge("patina_doubtful_rows", "Rows that two workers claim now.", () => database.owners.contestedCount());
  addGauge("patina_origins", "Databases whose changes this agent knows.", () => database.held.size);
  addGauge("patina_uptime_seconds", "Seconds since this agent's start.", () => Math.floor(upMs() / 1000));
  addGauge("patina_gap_versions", "Versions known to be missing.", () => database.held.missingCount);
}
