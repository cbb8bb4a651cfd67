/** Builds an agent's stage in a child process, so that the agent serves undisturbed, and its memory does not grow. */
import { ownershipEvidenceOf, type PlannedRestore, type Say, type Stage, type StoreLocation } from "@patina/backup";
import { must } from "@patina/base";
import { type Claimant, type CurrentGeneration, discardStages } from "@patina/checkpoint";
import { hostNow, OneShotProcess, systemNow } from "@patina/system";
import type { DaemonParts } from "../daemon-parts.ts";

export type StageTarget = { readonly plan: PlannedRestore } | { readonly restore: CurrentGeneration };

export interface StageRequest {
  readonly target: StageTarget;
  readonly location: StoreLocation;
  readonly nodeDir: string;
  readonly cluster: string;
  readonly localGeneration: number;
  readonly claimant: Claimant;
  readonly seeds: readonly string[];
  readonly bootstrap: boolean;
  /** How far the agent's corrected time is ahead of its host's clock. */
  readonly clockAheadMs: number;
  /** The agent's schema files. Undefined if they are invalid, in which case the database keeps its own schema. */
  readonly schemaSql: string | undefined;
}

export interface StageResult {
  readonly stage: Stage;
  readonly logLines: readonly Parameters<Say>[];
}

export class StageBuilder {
  #child: OneShotProcess<StageRequest> | undefined;
  /** Builds and deletions share one place on the disk, so each waits for the one before. */
  #lastWork: Promise<unknown> = Promise.resolve();

  /** Ends any other build. */
  async build(parts: DaemonParts, target: StageTarget): Promise<Stage> {
    const request = requestOf(parts, target);
    const child = new OneShotProcess<StageRequest>(new URL("./stage.worker.ts", import.meta.url), "staging a restore");
    const { stage, logLines } = await this.#replaceWork(child, async () => {
      await parts.assertCouldReopen();
      return (await child.run(request)) as StageResult;
    });
    for (const [message, details] of logLines) parts.log.warn(details, message);
    return stage;
  }

  /** Ends any build, and deletes its files. */
  async discard(nodeDir: string): Promise<void> {
    await this.#replaceWork(undefined, async () => discardStages(nodeDir));
  }

  async #replaceWork<T>(child: OneShotProcess<StageRequest> | undefined, work: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#child?.close(), this.#lastWork]).then(work);
    this.#child = child;
    this.#lastWork = result;
    return result;
  }
}

function requestOf(parts: DaemonParts, target: StageTarget): StageRequest {
  const { config, database, agentStore, security, schemaFiles } = parts;
  return {
    target,
    location: { ...must(agentStore, "a checkpoint store").location },
    nodeDir: config.node_dir,
    cluster: database.cluster.name,
    localGeneration: database.cluster.generation,
    claimant: ownershipEvidenceOf(security?.credentials),
    seeds: config.gossip.seeds.filter((seed) => seed !== (config.gossip.advertise ?? config.gossip.address)),
    bootstrap: config.checkpoint?.bootstrap ?? true,
    clockAheadMs: systemNow().wallMs - hostNow().wallMs,
    schemaSql: schemaFiles.tryReadAndParse().sql,
  };
}
