/**
 * A starting agent asks the backup's object store for the cluster's generation, a number that rises whenever an
 * operator restores the cluster. The store may be slow or down. An agent whose own data seems current can then start
 * anyway, but an agent that needs a checkpoint cannot. This class tells the two cases apart, and chooses the timeout.
 */
import { join } from "node:path";
import { DATABASE_FILE } from "@patina/checkpoint";
import { generationIn } from "@patina/database";
import { takeGenerationOverMarker } from "./generation-over-marker.js";
import type { StartOptions } from "./start-options.js";

const ASK_SEEDS_AFTER_MS = 15_000;

export class StartingNode {
  readonly #start: StartOptions;
  /** The generation of the node's database, if it has one. */
  readonly localGeneration: number | undefined;
  /** Whether the previous process exited because it learned that the cluster was restored. */
  readonly #expectsNewGeneration: boolean;
  /** The caller sets this when it begins to restore a generation. It stays set if that attempt fails. */
  attemptedGeneration: number | undefined;

  constructor(start: StartOptions) {
    this.#start = start;
    this.localGeneration = generationIn(start.databasePath ?? join(start.nodeDir, DATABASE_FILE));
    this.#expectsNewGeneration = takeGenerationOverMarker(start.nodeDir);
  }

  get isEmpty(): boolean {
    return this.localGeneration === undefined;
  }

  /** Whether the node is known to need a checkpoint, and so must not start with what it has. */
  get mustRestore(): boolean {
    const isConfiguredToRestore = this.isEmpty && this.#start.bootstrap;
    const hasUnfinishedRestore = this.attemptedGeneration !== undefined;
    return isConfiguredToRestore || hasUnfinishedRestore;
  }

  get hasUsableData(): boolean {
    return !this.isEmpty && !this.mustRestore;
  }

  /** How long to wait for the store to name the current generation. Undefined means no limit. */
  storeTimeoutMs(isFirstAttempt: boolean): number | undefined {
    // The usual restart: the node's data seems current, so the configured timeout applies.
    if (this.hasUsableData && !this.#expectsNewGeneration) return this.#start.lookWithinMs;

    // A hanging store takes minutes to fail, so a node that needs data turns to its seeds (the peers to join) sooner.
    // It does so only once, so that a slow store can still restore a lost region.
    const hasSeeds = this.#start.generationAtSeeds !== undefined;
    if (this.mustRestore && hasSeeds && isFirstAttempt) return ASK_SEEDS_AFTER_MS;

    // With a timeout, a node without current data would miss a restore whenever the store is slow.
    return undefined;
  }
}
