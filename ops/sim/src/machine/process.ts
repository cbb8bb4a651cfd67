/** One process of a simulated node: the production agent on the production store, connected as in a real process. */
import type { ClusterId, DbId, NodeId, Now, Rng } from "@patina/base";
import {
  type AgentConfig,
  type NodeEffect,
  type NodeInput,
  SingleThread,
  type DatabasePort,
  testAgentConfig,
} from "@patina/replication";
import type { Member } from "@patina/membership";
import { defaultDatabaseLimits, ReplicatedDatabase } from "@patina/database";
import { SIM_SCHEMA } from "./schema.ts";
import { Witness, type WitnessReport } from "./witness.ts";

/** Puts a bug between agent and store, to prove that the checkers find it. */
export type WrapStore = (database: DatabasePort, rng: Rng) => DatabasePort;

export interface ProcessOptions {
  readonly databasePath: string;
  readonly cluster: ClusterId;
  readonly nodeId: NodeId;
  readonly boot: number;
  readonly worker: string;
  readonly address: string;
  readonly seeds: readonly string[];
  readonly remembered: readonly Member[];
  readonly newDbId: () => DbId;
  readonly evictAfterMs: number | undefined;
  readonly directMembersMax: number;
  /** The largest size of the database, for a full disk. */
  readonly pagesMax: number | undefined;
  readonly wrapStore: WrapStore | undefined;
  readonly report: WitnessReport;
  readonly rng: Rng;
}

/** Rows per slice of maintenance: few, so that a pass takes many slices. */
const MAINTAIN_ROWS = 3;
/** Tombstones kept before there are too many: few, so that the limit is reached. */
const DELETIONS_KEPT = 1;
/** Within the difference that agents tolerate between their clocks, so that the alarm is reached. */
const AHEAD_ALARM_MS = 1000;

export class SimProcess {
  readonly agent: SingleThread;
  readonly database: ReplicatedDatabase;
  readonly #witness: Witness;

  constructor(options: ProcessOptions) {
    const { cluster, nodeId, boot, worker, address, seeds, remembered, wrapStore, pagesMax, rng } = options;
    this.database = new ReplicatedDatabase({
      path: options.databasePath,
      cluster,
      node: nodeId,
      worker,
      newDbId: options.newDbId,
      place: address,
      schemaSql: SIM_SCHEMA,
      walAutocheckpointPages: 0, // A power loss truncates the log, so no page may move out of it.
      limits: {
        ...defaultDatabaseLimits,
        deletionsKeptMax: DELETIONS_KEPT,
        ...(pagesMax === undefined ? {} : { pagesMax }),
      },
    });
    this.#witness = new Witness(this.database, testAgentConfig.gossip, options.report);
    this.agent = new SingleThread({
      cluster,
      self: { nodeId, boot, address, meta: { api: `http://${address}` } },
      seeds,
      remembered,
      database: wrapStore === undefined ? this.#witness : wrapStore(this.#witness, rng.fork()),
      config: configOf(options),
      rng: rng.fork(),
    });
  }

  /** True if the files have changed since the last call. */
  takeWritten(): boolean {
    return this.#witness.takeWritten();
  }

  handle(input: NodeInput, now: Now): NodeEffect[] {
    this.#witness.wallMs = now.wallMs;
    const effects = this.agent.handle(input, now);
    if (input.kind === "wake" && input.timer.kind === "sync") this.#maintain();
    return effects;
  }

  close(): void {
    this.database.close();
  }

  /** Does the maintenance that a real agent does regularly. */
  #maintain(): void {
    while (this.#witness.maintain(MAINTAIN_ROWS));
  }
}

function configOf({ evictAfterMs, directMembersMax }: ProcessOptions): AgentConfig {
  const gossip = { ...testAgentConfig.gossip, directMembersMax, aheadAlarmMs: AHEAD_ALARM_MS };
  return { ...testAgentConfig, gossip, ...(evictAfterMs === undefined ? {} : { evictAfterMs }) };
}

/** True if membership's own thread handles the input. It continues while the main thread is stalled. */
export function isForMembership(input: NodeInput): boolean {
  return input.kind === "datagram" || (input.kind === "wake" && input.timer.kind === "membership");
}
