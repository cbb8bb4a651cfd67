/**
 * Creates and connects the backup components of a running agent. They take bases (full checkpoints) and deltas
 * (incremental ones), and run drills (test restores), on request or on a schedule. That work runs outside the main
 * thread. The components that watch for problems each have a `fault`, which the agent reports to `patina status`.
 */
import { isUpFor } from "@patina/base";
import { DEFAULT_SCHEDULE, guardWrites, type Manifest, type Proof, readManifest } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { everySecondsWithoutOverlap, OneShotProcess, type Stop, systemNow } from "@patina/system";
import { announce, announceVerified } from "./announce.js";
import { Checkpoints } from "./checkpoints.js";
import { DrillRunner } from "./drill/drill-runner.js";
import { LostWritesWatch } from "./lost-writes/lost-writes-watch.js";
import { GenerationWatch } from "./restoring/generation-watch.js";
import type { RunningAgent } from "./running-agent.js";
import { CheckpointMaintenance } from "./schedule/maintenance.js";
import { CheckpointScheduler } from "./schedule/scheduler.js";
import type { UpkeepOptions } from "./schedule/upkeep-options.js";
import { Upkeep } from "./schedule/upkeep.js";
import { SeparateStoreWatch } from "./separate-store.js";
import type { CheckpointServiceOptions } from "./service-options.js";
import { revokedNodesIn, ShutOutWatch } from "./shut-out-watch.js";
import { CheckpointStatus } from "./status.js";
import { StoreClock } from "./store-clock.js";
import { StoreOwnership } from "./store-ownership.js";
import type { BaseRequest } from "./taking/base.js";
import { DeltaThread } from "./taking/delta-thread.js";
import { watchDivergence } from "./taking/divergence.js";
import { DueCheckpoints } from "./taking/due-checkpoints.js";
import { CheckpointWriter } from "./taking/taking.js";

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

/** The options that most components have in common. */
type SharedOptions = Pick<UpkeepOptions, "objects" | "cluster" | "self" | "others" | "notes">;

export class CheckpointService {
  /** Serves the API's requests for checkpoints and drills. */
  readonly checkpoints: Checkpoints;
  /** Notices when an operator has restored the cluster. */
  readonly generations: GenerationWatch;
  readonly status: CheckpointStatus;
  /** Checks that all members use the same object store. */
  readonly separateStore: SeparateStoreWatch;
  /** Checks that the store belongs to this fleet. */
  readonly ownership: StoreOwnership;
  /** Checks that this host has not been revoked. */
  readonly shutOut: ShutOutWatch;
  readonly clock: StoreClock;
  /** Repairs a damaged backup. */
  readonly upkeep: Upkeep;
  /** Checks that this agent has all writes that were backed up. */
  readonly lostWrites: LostWritesWatch;
  readonly #options: CheckpointServiceOptions;
  readonly #shared: SharedOptions;
  readonly #writer: CheckpointWriter;
  readonly #stopComparing: Stop;
  readonly #drillRunner: DrillRunner;
  readonly #deltaThread: DeltaThread;
  readonly #baseProcess = new OneShotProcess<BaseRequest>(
    new URL("./taking/base.worker.js", import.meta.url),
    "taking a base",
  );
  readonly #dueCheckpoints: DueCheckpoints;
  readonly #scheduler: CheckpointScheduler | undefined;

  constructor(options: CheckpointServiceOptions) {
    const { schedule, database, driver, nodeId, log, location, nodeDir, databasePath } = options;
    const cluster = database.cluster.name;
    const onFailed = (err: unknown): void =>
      log.debug({ err }, "cannot read or write the fleet's records in the checkpoint store");
    this.ownership = new StoreOwnership({ ...options, cluster, onFailed });
    // Every write through `objects` first checks that the store belongs to this fleet.
    const objects = guardWrites(options.objects, async () => this.ownership.permit());
    const livePeers = (): string[] => aliveIn(driver.members());
    const peerCount = (): number => livePeers().length;
    const announcedCheckpoints = (): readonly CheckpointNote[] => database.checkpoints.list();
    this.#options = { ...options, objects };
    this.#shared = { objects, cluster: database.cluster, self: nodeId, others: livePeers, notes: announcedCheckpoints };

    // Some callbacks use a component that is created further down. They run only for a checkpoint or a drill.
    this.#deltaThread = new DeltaThread(databasePath);
    this.clock = new StoreClock(objects, () => systemNow().wallMs);
    this.#writer = this.#createWriter();
    this.shutOut = new ShutOutWatch({ ...this.#options, onFailed, isAlone: () => peerCount() === 0 });
    this.status = this.#createStatus();
    this.#drillRunner = new DrillRunner({ cluster, nodeDir, nodeId, livePath: databasePath }, location);
    this.separateStore = this.#createSeparateStoreWatch(peerCount);
    this.checkpoints = this.#createApi();
    this.upkeep = this.#createUpkeep();

    // This watch has its own timer, because it must also run without a schedule, or on a full disk.
    this.lostWrites = this.#createLostWritesWatch();
    void this.lostWrites.doWhatIsDue();
    this.#stopComparing = everySecondsWithoutOverlap(COMPARE_EVERY_SECONDS, async () => this.lostWrites.doWhatIsDue());

    this.generations = this.#createRestoreWatch(peerCount);
    this.#dueCheckpoints = new DueCheckpoints({
      ...this.#shared,
      database,
      taking: this.#writer,
      clock: this.clock,
      onTaken: async (manifest) => this.#announceTaken(manifest),
    });
    this.#scheduler = schedule === undefined ? undefined : this.#startScheduler(schedule);
  }

  async close(): Promise<void> {
    this.generations.close();
    this.ownership.close();
    this.shutOut.close();
    this.#stopComparing();
    this.#dueCheckpoints.close();
    await this.#scheduler?.close();
    await this.#drillRunner.close();
    await this.#baseProcess.close();
    await this.#deltaThread.close();
  }

  #createWriter(): CheckpointWriter {
    const { driver, log, location, databasePath, claimant: currentIdentity } = this.#options;
    return new CheckpointWriter({
      ...this.#options,
      authority: () => currentIdentity().issuer, // The CA of this agent's certificate.
      deltas: this.#deltaThread,
      divergence: watchDivergence(driver, this.clock),
      takeBase: async (request) => {
        // The child process opens the store without the write guard, so check the ownership here, bypassing its cache.
        await this.ownership.permit("afresh");
        const checkpointId = this.#baseProcess.run({ ...request, ...location, databasePath }) as Promise<string>;
        return this.status.watchBase(checkpointId);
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

  #createStatus(): CheckpointStatus {
    const { database, objects, log } = this.#options;
    return new CheckpointStatus({
      database,
      clock: this.clock,
      digestIn: async (id) => (await readManifest(objects, database.cluster.name, id)).digest,
      onUnread: (err) => log.warn({ err }, "cannot read the newest checkpoint: its age is unknown"),
    });
  }

  #createSeparateStoreWatch(peerCount: () => number): SeparateStoreWatch {
    return new SeparateStoreWatch({
      ...this.#shared,
      others: peerCount,
      nowMs: () => this.clock.estimateMs(),
      monotonicMs: () => systemNow().monotonicMs,
    });
  }

  #createApi(): Checkpoints {
    return new Checkpoints({
      ...this.#shared,
      cluster: this.#shared.cluster.name,
      takeBase: async () => this.#takeAndAnnounceBase(),
      deltas: this.#deltaThread,
      drill: async (id) => this.upkeep.drill(id),
      status: this.status,
      onFailed: (work, err) => {
        this.status.onFailed(work, err);
        this.#options.log.error({ err, work }, "a requested checkpoint or test restore failed");
      },
    });
  }

  /** Only `Upkeep` calls `#runAndAnnounceDrill`. Everyone else asks `Upkeep`, so that it knows of every failure. */
  #createUpkeep(): Upkeep {
    const { openAfresh, damageAtStart, database, log } = this.#options;
    return new Upkeep({
      ...this.#shared,
      openAfresh, // Opens the store as a new host would.
      damageAtStart, // Set if a damaged backup made this agent copy its data from a member.
      revoked: () => revokedNodesIn(database),
      isEntitled: () => this.#mayUseStore,
      takeBase: async () => this.#takeAndAnnounceBase(),
      drill: async (id) => this.#runAndAnnounceDrill(id),
      onFailed: (work, err) => this.#reportFailure(work, err),
      onRecords: (kept) =>
        log.warn(kept, "records in the checkpoint store were missing or are damaged; copies replace them"),
    });
  }

  #createLostWritesWatch(): LostWritesWatch {
    const options = this.#options;
    return new LostWritesWatch({
      ...options,
      ...this.#shared,
      clock: this.clock,
      takesTurns: options.schedule !== undefined, // Without a schedule, it checks the store only at startup.
      hasSynced: () => options.driver.agent.hasSynced,
      isEntitled: () => this.#mayUseStore,
      onFailed: (err) => options.log.warn({ err }, "cannot compare this agent's data with the newest checkpoints"),
    });
  }

  /** A restore starts a new generation of the cluster, which is fatal for an agent of the old one. */
  #createRestoreWatch(peerCount: () => number): GenerationWatch {
    const { database, log, onFatal } = this.#options;
    return new GenerationWatch({
      ...this.#options,
      cluster: database.cluster,
      others: peerCount,
      checkOwnership: async () => this.ownership.ask(),
      onSuperseded: onFatal,
      onFailed: (err) => log.warn({ err }, "cannot check the object store for a newer generation"),
    });
  }

  #startScheduler(schedule: string): CheckpointScheduler {
    const { objects, driver, database, retention, log } = this.#options;
    const readAuthorNode = async (id: string): Promise<string> =>
      (await readManifest(objects, database.cluster.name, id)).by.node;
    const drillsAndPruning = new CheckpointMaintenance({
      ...this.#shared,
      retention,
      drill: async (id) => this.upkeep.drill(id),
      takerOf: rememberLast(readAuthorNode),
      onFailed: (work, err) => this.#reportFailure(work, err),
      onPruned: ({ marked, swept }) => log.info({ marked, swept }, "checkpoints pruned"),
    });
    return new CheckpointScheduler(schedule, {
      isReady: () => driver.agent.hasSynced && database.isComplete && !database.refusesWrites,
      onTick: () => {
        this.status.measure();
        this.separateStore.check().catch((err: unknown) => log.debug({ err }, "cannot look for the newest checkpoint"));
      },
      takeDelta: async () => this.#dueCheckpoints.takeDelta(),
      longWork: [
        async () => this.#dueCheckpoints.takeBase(),
        async () => drillsAndPruning.doWhatIsDue(this.clock),
        async () => this.upkeep.doWhatIsDue(this.clock),
      ],
      onFailed: (err) => {
        this.status.onFailed("take", err);
        log.error({ err }, "cannot take a checkpoint");
      },
    });
  }

  async #takeAndAnnounceBase(): Promise<Manifest> {
    const manifest = await this.#writer.base();
    await this.#announceTaken(manifest);
    return manifest;
  }

  async #announceTaken(manifest: Manifest): Promise<void> {
    const { driver, database, log } = this.#options;
    await announce(driver, database, manifest);
    log.info({ checkpoint: manifest.id, bytes: manifest.content.bytes }, "checkpoint taken");
  }

  async #runAndAnnounceDrill(id: string): Promise<Proof> {
    const { driver, database, log } = this.#options;
    await this.ownership.permit();
    const proof = await this.#drillRunner.run(id);
    this.status.onDrilled(proof);
    await announceVerified(driver, database, proof);
    log.info(
      { checkpoint: proof.checkpoint, tookMs: proof.tookMs, bytes: proof.bytes },
      "checkpoint verified by a test restore",
    );
    return proof;
  }

  #reportFailure(work: keyof typeof FAILURE_MESSAGES, err: unknown): void {
    this.status.onFailed(work, err);
    this.#options.log.error({ err }, FAILURE_MESSAGES[work]);
  }

  /** Whether this host is still accepted by its cluster, and the store belongs to its fleet. */
  get #mayUseStore(): boolean {
    return this.shutOut.fault === undefined && this.ownership.fault === undefined;
  }
}

/** Returns the node ids of the members that are up, and so can take a share of the work. */
export function aliveIn(members: ReturnType<RunningAgent["members"]>): string[] {
  return members.flatMap(({ nodeId: node, state }) => (isUpFor("work", state) ? [node] : []));
}

/** Caches the result for the most recent id, which is safe because a manifest never changes. */
function rememberLast(lookUp: (id: string) => Promise<string>): (id: string) => Promise<string> {
  let last: { readonly id: string; readonly found: string } | undefined;
  return async (id) => {
    if (last?.id !== id) last = { id, found: await lookUp(id) };
    return last.found;
  };
}
