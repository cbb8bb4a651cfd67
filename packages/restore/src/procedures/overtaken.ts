/**
 * Notices that a later restore has overtaken this command's restore. Agents always switch to the newest generation, so
 * the command can then neither report success, nor take further steps on behalf of its own.
 */
import { AppError } from "@patina/base";
import { type CurrentGeneration, currentGenerationIfNewer, type ObjectStore } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { systemNow } from "@patina/system";
import { markFinished } from "./generations.ts";
import type { RestorePlan } from "./request.ts";

/** How often a waiting command looks for a later restore. Each look costs two listings. */
const CHECK_EVERY_MS = 2000;

type Committed = Pick<RestorePlan, "cluster" | "generation">;

export function overtakenError({ cluster, generation }: Committed, later: CurrentGeneration): AppError {
  const record = later.operatorRestore;
  const opener = record && { by: record.by, at: new Date(record.atMs).toISOString(), reason: record.reason };
  const opened = `opened generation ${later.generation}`;
  const cause = opener ? `${opener.by} ${opened} at ${opener.at} (${opener.reason})` : `another restore ${opened}`;
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  return new AppError(
    "checkpoint-conflict",
    `the restore that opened generation ${generation} of ${cluster} was overtaken: ${cause}`,
    {
      hint: `The agents follow the later restore, which \`patina events ${where}\` shows. Run this command again only if you want to replace that restore.`,
      details: { generation: later.generation, overtaken: generation, ...opener },
    },
  );
}

/** Watches one committed restore. Its methods throw `checkpoint-conflict` once that restore has been overtaken. */
export class OvertakingWatch {
  readonly #objects: ObjectStore;
  readonly #restore: Committed;
  #checkedMs = -Infinity;

  constructor(objects: ObjectStore, restore: Committed) {
    this.#objects = objects;
    this.#restore = restore;
  }

  /** Also throws the store's errors, so it guards the steps that must not run for an overtaken restore. */
  async check(): Promise<void> {
    const later = await this.#findLater();
    if (later !== undefined) await this.fail(later);
  }

  /**
   * For the command's waits, which must outlast an outage of the store. `seen` is the highest generation that an agent
   * has reported, which suffices as evidence if the store fails.
   */
  async poll(seen = 0): Promise<void> {
    const isSeen = seen > this.#restore.generation;
    if (!isSeen && systemNow().monotonicMs - this.#checkedMs < CHECK_EVERY_MS) return;
    const later = await this.#findLater().catch(ignoreStoreError);
    this.#checkedMs = systemNow().monotonicMs;
    if (later !== undefined || isSeen) await this.fail(later ?? { generation: seen, operatorRestore: undefined });
  }

  /** Ends the restore for good, so that the same command then means a new restore. */
  async fail(later: CurrentGeneration): Promise<never> {
    // Without the marker, the next run merely reports the same error.
    await markFinished(this.#objects, this.#restore).catch(ignoreStoreError);
    throw overtakenError(this.#restore, later);
  }

  async #findLater(): Promise<CurrentGeneration | undefined> {
    return currentGenerationIfNewer(this.#objects, this.#restore.cluster, this.#restore.generation);
  }
}

function ignoreStoreError(thrown: unknown): undefined {
  if (!(thrown instanceof AppError)) throw thrown;
  return undefined;
}
