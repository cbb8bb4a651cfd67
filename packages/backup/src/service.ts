/**
 * Creates and connects all backup components of a running agent. They take checkpoints, run test restores ("drills"),
 * repair and prune the backup, serve the checkpoint API, and watch the object store for an operator's restore. Most
 * components have a `fault` property, which the agent reports to `patina status`.
 */
import { type AppError, isUpFor } from "@patina/base";
import {
  type Claimant,
  DEFAULT_SCHEDULE,
  guardWrites,
  isFutureDated,
  type Manifest,
  type ObjectStore,
  partsOfId,
  type Proof,
  type RetentionName,
  readManifest,
} from "@patina/checkpoint";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";
import { everySecondsWithoutOverlap, OneShotProcess, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import type { RunningAgent } from "./running-agent.js";
import { DeltaThread } from "./taking/delta-thread.js";
import { CheckpointScheduler } from "./schedule/scheduler.js";
import { watchDivergence } from "./taking/divergence.js";
import { DueCheckpoints } from "./taking/due-checkpoints.js";
import type { BaseRequest } from "./taking/base.js";
import { Checkpoints } from "./checkpoints.js";
import { LostWritesWatch } from "./lost-writes/lost-writes-watch.js";
import { CheckpointMaintenance } from "./schedule/maintenance.js";
import { Upkeep, type UpkeepOptions } from "./schedule/upkeep.js";
import { DrillRunner } from "./drill/drill-runner.js";
import { GenerationWatch } from "./restoring/generation-watch.js";
import { SeparateStoreWatch } from "./separate-store.js";
import { revokedNodesIn, ShutOutWatch } from "./shut-out-watch.js";
import { CheckpointStatus } from "./status.js";
import { StoreClock } from "./store-clock.js";
import { StoreOwnership } from "./store-ownership.js";
import { CheckpointWriter } from "./taking/taking.js";

/** What the agent found out about the object store during startup. */
export interface StoreAtStart {
  /** The damage that made the agent copy its data from a member, if there was any. */
  readonly damageAtStart: string | undefined;
  /** Why the store could not be read; undefined if it was. */
  readonly whyUnread: string | undefined;
}

export interface CheckpointServiceOptions extends StoreAtStart {
  readonly objects: ObjectStore;
  /** Opens the same store again, as a new host would. */
  readonly openAfresh: () => Promise<ObjectStore>;
  /** Returns this agent's current fleet identity, with which it shows that it may write to the store. */
  readonly claimant: () => Claimant;
  /** The store's URL and key file. Bases and test restores run in child processes, which open the store themselves. */
  readonly location: { readonly store: string; readonly keyFile: string | undefined };
  /** The retention policy, or undefined to keep all checkpoints. */
  readonly retention: RetentionName | undefined;
  /** When to check for due checkpoints, in cron's syntax; undefined to take checkpoints only on request. */
  readonly schedule: string | undefined;
  readonly database: ReplicatedDatabase;
  readonly driver: RunningAgent;
  readonly databasePath: string;
  readonly nodeDir: string;
  readonly nodeId: string;
  readonly version: string;
  readonly log: Logger;
  readonly onFatal: (error: AppError) => void;
}

/**
 * How often `LostWritesWatch` runs. Deltas are less frequent, so the watch sees each delta's announcement, and need not
 * read its manifest.
 */
const COMPARE_EVERY_SECONDS = 5;

const FAILURE_MESSAGES = {
  take: "cannot take a new full checkpoint in place of a damaged one",
  drill: "cannot verify the newest checkpoint by a test restore",
  prune: "cannot prune checkpoints",
  check: "cannot check that the newest checkpoint can be restored",
} as const;

export class CheckpointService {
  readonly checkpoints: Checkpoints;
  readonly generations: GenerationWatch;
  readonly status: CheckpointStatus;
  readonly separateStore: SeparateStoreWatch;
  readonly ownership: StoreOwnership;
  readonly shutOut: ShutOutWatch;
  readonly clock: StoreClock;
  readonly upkeep: Upkeep;
  readonly lostWrites: LostWritesWatch;
  readonly #stopComparing: Stop;
  readonly #drills: DrillRunner;
  readonly #deltas: DeltaThread;
  readonly #bases = new OneShotProcess<BaseRequest>(
    new URL("./taking/base.worker.js", import.meta.url),
    "taking a base",
  );
  readonly #dueCheckpoints: DueCheckpoints;
  readonly #scheduler: CheckpointScheduler | undefined;

  constructor(options: CheckpointServiceOptions) {
    const { schedule, database, driver, nodeId, log, location, nodeDir, databasePath: livePath } = options;
    const cluster = database.cluster.name;
    const onFailed = (err: unknown): void =>
      log.debug({ err }, "cannot read or write the fleet's records in the checkpoint store");
    this.ownership = new StoreOwnership({ ...options, cluster, onFailed });
    // Every write through `objects` first checks that the store belongs to this fleet.
    const objects = guardWrites(options.objects, async () => this.ownership.permit());
    this.#deltas = new DeltaThread(options.databasePath);
    const deltas = this.#deltas;
    const clock = (this.clock = new StoreClock(objects, () => systemNow().wallMs));
    const writer = this.#createWriter({ ...options, objects }, clock);
    const onTaken = async (manifest: Manifest): Promise<void> => {
      await announce(driver, database, manifest);
      log.info({ checkpoint: manifest.id, bytes: manifest.content.bytes }, "checkpoint taken");
    };
    const others = (): string[] => aliveIn(driver.members());
    this.shutOut = new ShutOutWatch({ ...options, objects, onFailed, isAlone: () => others().length === 0 });
    this.status = new CheckpointStatus({
      database,
      clock,
      digestIn: async (id) => (await readManifest(objects, cluster, id)).digest,
      onUnread: (err) => log.warn({ err }, "cannot read the newest checkpoint: its age is unknown"),
    });
    this.#drills = new DrillRunner({ cluster, nodeDir, nodeId, livePath }, location);
    // Test restores go through `Upkeep`, which remembers failures, and calls `#drill` to do the work.
    const drill = async (id: string): Promise<Proof> => this.upkeep.drill(id);
    const notes = (): readonly CheckpointNote[] => database.checkpoints.list();
    this.separateStore = new SeparateStoreWatch({
      objects,
      cluster: database.cluster,
      notes,
      others: () => others().length,
      nowMs: () => clock.estimateMs(),
      monotonicMs: () => systemNow().monotonicMs,
    });
    const takeBase = async (): Promise<Manifest> => {
      const manifest = await writer.base();
      await onTaken(manifest);
      return manifest;
    };
    const parts = { objects, cluster, takeBase, deltas, drill, notes, status: this.status };
    this.checkpoints = new Checkpoints({ ...parts, onFailed: this.#requestReporter(log) });
    const sharedOptions = {
      objects,
      cluster: database.cluster,
      self: nodeId,
      others,
      notes,
      onFailed: this.#reporter(log),
    };
    this.upkeep = this.#openUpkeep({ ...sharedOptions, takeBase }, options);
    [this.lostWrites, this.#stopComparing] = this.#watchLostWrites({ ...options, objects }, others);
    const maintenance = new CheckpointMaintenance({
      ...sharedOptions,
      retention: options.retention,
      drill,
      takerOf: rememberLast(async (id) => (await readManifest(objects, cluster, id)).by.node),
      onPruned: ({ marked, swept }) => log.info({ marked, swept }, "checkpoints pruned"),
    });
    this.generations = this.#watchGenerations({ ...options, objects }, others);
    this.#dueCheckpoints = new DueCheckpoints({
      objects,
      database,
      taking: writer,
      self: nodeId,
      others,
      clock,
      onTaken,
    });
    const maintain = async (): Promise<void> => maintenance.doWhatIsDue(clock);
    this.#scheduler = schedule === undefined ? undefined : this.#startScheduler(schedule, options, maintain);
  }

  /** Whether this host is still accepted by its cluster, and the store belongs to its fleet. */
  get #isEntitled(): boolean {
    return this.shutOut.fault === undefined && this.ownership.fault === undefined;
  }

  /**
   * This watch has its own timer, because it must also run when the scheduler does not: without a schedule, or on a
   * full disk.
   */
  #watchLostWrites(options: CheckpointServiceOptions, others: () => string[]): [LostWritesWatch, Stop] {
    const watch = new LostWritesWatch({
      ...options,
      clock: this.clock,
      self: options.nodeId,
      others,
      takesTurns: options.schedule !== undefined,
      hasSynced: () => options.driver.agent.hasSynced,
      isEntitled: () => this.#isEntitled,
      onFailed: (err) => options.log.warn({ err }, "cannot compare this agent's data with the newest checkpoints"),
    });
    void watch.doWhatIsDue();
    return [watch, everySecondsWithoutOverlap(COMPARE_EVERY_SECONDS, async () => watch.doWhatIsDue())];
  }

  #watchGenerations(options: CheckpointServiceOptions, others: () => string[]): GenerationWatch {
    const { database, log } = options;
    return new GenerationWatch({
      ...options,
      cluster: database.cluster,
      others: () => others().length,
      checkOwnership: async () => this.ownership.ask(),
      onSuperseded: options.onFatal,
      onFailed: (err) => log.warn({ err }, "cannot check the object store for a newer generation"),
    });
  }

  #requestReporter(log: Logger): (work: "take" | "drill", err: unknown) => void {
    return (work, err) => {
      this.status.onFailed(work, err);
      log.error({ err, work }, "a requested checkpoint or test restore failed");
    };
  }

  #reporter(log: Logger): (work: keyof typeof FAILURE_MESSAGES, err: unknown) => void {
    return (work, err) => {
      this.status.onFailed(work, err);
      log.error({ err }, FAILURE_MESSAGES[work]);
    };
  }

  #openUpkeep(
    work: Pick<UpkeepOptions, "objects" | "cluster" | "self" | "others" | "notes" | "onFailed" | "takeBase">,
    options: CheckpointServiceOptions,
  ): Upkeep {
    const { openAfresh, damageAtStart, database, log } = options;
    return new Upkeep({
      ...work,
      openAfresh,
      damageAtStart,
      revoked: () => revokedNodesIn(database),
      isEntitled: () => this.#isEntitled,
      drill: async (id) => this.#drill(id, options),
      onRecords: (kept) =>
        log.warn(kept, "records in the checkpoint store were missing or are damaged; copies replace them"),
    });
  }

  #createWriter(options: CheckpointServiceOptions, clock: StoreClock): CheckpointWriter {
    const { driver, log, location, databasePath } = options;
    return new CheckpointWriter({
      ...options,
      authority: () => options.claimant().issuer,
      deltas: this.#deltas,
      divergence: watchDivergence(driver, clock),
      takeBase: async (request) => {
        // The child process opens the store without the write guard, so the ownership is checked here.
        await this.ownership.permit("afresh");
        return this.status.watchBase(this.#bases.run({ ...request, ...location, databasePath }) as Promise<string>);
      },
      beforeTaking: async () => this.lostWrites.ensureChecked(),
      heartbeatMs: DEFAULT_SCHEDULE.heartbeatMs,
      onVanished: (checkpoint) => {
        this.lostWrites.reset();
        log.error(
          { checkpoint },
          "a checkpoint is missing from the object store or damaged, so a new full one is taken. Look for others that are lost: ops/runbooks/lost-bucket.md",
        );
      },
    });
  }

  async #drill(id: string, { driver, database, log }: CheckpointServiceOptions): Promise<Proof> {
    await this.ownership.permit();
    const proof = await this.#drills.run(id);
    this.status.onDrilled(proof);
    await announceVerified(driver, database, proof);
    log.info(
      { checkpoint: proof.checkpoint, tookMs: proof.tookMs, bytes: proof.bytes },
      "checkpoint verified by a test restore",
    );
    return proof;
  }

  #startScheduler(
    schedule: string,
    { driver, database, log }: CheckpointServiceOptions,
    maintain: () => Promise<void>,
  ): CheckpointScheduler {
    return new CheckpointScheduler(schedule, {
      isReady: () => driver.agent.hasSynced && database.isComplete && !database.refusesWrites,
      onTick: () => {
        this.status.measure();
        this.separateStore.check().catch((err: unknown) => log.debug({ err }, "cannot look for the newest checkpoint"));
      },
      takeDelta: async () => this.#dueCheckpoints.takeDelta(),
      longWork: [
        async () => this.#dueCheckpoints.takeBase(),
        maintain,
        async () => this.upkeep.doWhatIsDue(this.clock),
      ],
      onFailed: (err) => {
        this.status.onFailed("take", err);
        log.error({ err }, "cannot take a checkpoint");
      },
    });
  }

  async close(): Promise<void> {
    this.generations.close();
    this.ownership.close();
    this.shutOut.close();
    this.#stopComparing();
    this.#dueCheckpoints.close();
    await this.#scheduler?.close();
    await this.#drills.close();
    await this.#bases.close();
    await this.#deltas.close();
  }
}

/** Returns the node ids of the members that are up, and so can take a share of the work. */
export function aliveIn(members: ReturnType<RunningAgent["members"]>): string[] {
  return members.flatMap(({ nodeId: node, state }) => (isUpFor("work", state) ? [node] : []));
}

/** Announces a new checkpoint to all members, through a replicated table. */
async function announce(driver: RunningAgent, database: ReplicatedDatabase, manifest: Manifest): Promise<void> {
  const { id, level, takenAtMs: atMs } = manifest;
  await write(driver, database, { level, manifest: id, atMs });
}

/**
 * Announces that a base has passed a test restore, unless a newer base already has. `atMs` is the object store's time.
 */
async function announceVerified(
  driver: RunningAgent,
  database: ReplicatedDatabase,
  { base, atMs }: Proof,
): Promise<void> {
  const lastVerifiedId = database.checkpoints.list().find(({ level }) => level === "verified")?.manifest ?? "";
  // Ids sort by generation and time. A base that is dated in the future must not block later announcements.
  const isNewest = base >= lastVerifiedId || isFutureDated(partsOfId(lastVerifiedId)?.takenAtMs ?? 0, atMs);
  if (isNewest) await write(driver, database, { level: "verified", manifest: base, atMs });
}

async function write(driver: RunningAgent, database: ReplicatedDatabase, noted: CheckpointNote): Promise<void> {
  const row = database.checkpoints.note(noted);
  const outcome = await driver.write({ kind: "rows", rows: [row] });
  if (!outcome.ok) throw outcome.error;
}

/** Caches the result for the most recent id, which is safe because a manifest never changes. */
function rememberLast(lookUp: (id: string) => Promise<string>): (id: string) => Promise<string> {
  let last: { readonly id: string; readonly found: string } | undefined;
  return async (id) => {
    if (last?.id !== id) last = { id, found: await lookUp(id) };
    return last.found;
  };
}
