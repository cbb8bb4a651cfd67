/**
 * Runs an agent's heavy backup work outside the main thread, and announces the results to the other members. A base (a
 * full checkpoint) and a drill (a test restore) each run in a child process. Deltas, the incremental checkpoints, are
 * read in a worker thread.
 */
import { DEFAULT_SCHEDULE, type Manifest, type Proof } from "@patina/checkpoint";
import { OneShotProcess } from "@patina/system";
import { announce, announceVerified } from "./announce.ts";
import { DrillRunner } from "./drill/drill-runner.ts";
import type { LostWritesWatch } from "./lost-writes/lost-writes-watch.ts";
import type { BaseRequest } from "./taking/base.ts";
import { DeltaThread } from "./taking/delta-thread.ts";
import { watchDivergence } from "./taking/divergence.ts";
import { CheckpointWriter } from "./taking/taking.ts";
import type { BackupContext } from "./service-context.ts";

export class BackupJobs {
  readonly writer: CheckpointWriter;
  readonly deltaThread: DeltaThread;
  readonly #context: BackupContext;
  readonly #drillRunner: DrillRunner;
  readonly #baseProcess = new OneShotProcess<BaseRequest>(
    new URL("./taking/base.worker.ts", import.meta.url),
    "taking a base",
  );

  /** `lostWrites` returns the watch that detects whether the backup has writes which this agent lacks. */
  constructor(context: BackupContext, lostWrites: () => LostWritesWatch) {
    const { database, databasePath, nodeDir, nodeId, location } = context.options;
    const cluster = database.cluster.name;
    this.#context = context;
    this.deltaThread = new DeltaThread(databasePath);
    this.writer = this.#createWriter(lostWrites);
    this.#drillRunner = new DrillRunner({ cluster, nodeDir, nodeId, livePath: databasePath }, location);
  }

  async takeAndAnnounceBase({ isManual = false } = {}): Promise<Manifest> {
    const manifest = await this.writer.takeBase({ isManual });
    await this.announceTaken(manifest);
    return manifest;
  }

  async announceTaken(manifest: Manifest): Promise<void> {
    const { driver, database, log } = this.#context.options;
    await announce(driver, database, manifest);
    log.info({ checkpoint: manifest.id, bytes: manifest.content.bytes }, "checkpoint taken");
  }

  async runAndAnnounceDrill(id: string): Promise<Proof> {
    const { driver, database, log } = this.#context.options;
    await this.#context.ownership.assertMayWrite(); // Throws if the object store belongs to another fleet.
    const proof = await this.#drillRunner.run(id);
    this.#context.status.onDrilled(proof);
    await announceVerified(driver, database, proof);
    log.info(
      { checkpoint: proof.checkpoint, tookMs: proof.tookMs, bytes: proof.bytes },
      "checkpoint verified by a test restore",
    );
    return proof;
  }

  async close(): Promise<void> {
    await this.#drillRunner.close();
    await this.#baseProcess.close();
    await this.deltaThread.close();
  }

  #createWriter(lostWrites: () => LostWritesWatch): CheckpointWriter {
    const { driver, log, location, databasePath, claimant: currentIdentity } = this.#context.options;
    return new CheckpointWriter({
      ...this.#context.options,
      authority: () => currentIdentity().issuer, // The CA of this agent's certificate.
      deltas: this.deltaThread,
      // The writer pauses while this agent and a peer have diverged: they have the same transactions but different
      // rows.
      divergence: watchDivergence(driver, this.#context.clock),
      takeBase: async (request) => {
        // The child process writes without checking that the store belongs to this fleet, so check before starting the
        // process. "afresh" bypasses the cached result of earlier checks.
        await this.#context.ownership.assertMayWrite("afresh");
        const checkpointId = this.#baseProcess.run({ ...request, ...location, databasePath }) as Promise<string>;
        return this.#context.status.trackBaseFailure(checkpointId);
      },
      // If this agent's disk came from an old snapshot, the backup has writes that the agent lacks. The watch looks for
      // them in the newest checkpoints, so it must finish before this agent adds a newer checkpoint without them.
      beforeTaking: async () => lostWrites().ensureChecked(),
      heartbeatMs: DEFAULT_SCHEDULE.heartbeatMs,
      onVanished: (checkpoint) => {
        // The store may no longer be the store that the watch has checked, so the watch starts over.
        lostWrites().reset();
        log.error(
          { checkpoint },
          "a checkpoint is missing from the object store or damaged, so a new full one is taken. Look for others that are lost: ops/runbooks/lost-bucket.md",
        );
      },
    });
  }
}
