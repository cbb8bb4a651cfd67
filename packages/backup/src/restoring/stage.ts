/**
 * A _stage_ is a new data directory beside an agent's own. Building it takes time and needs the store, but changes
 * nothing, so the agent can serve meanwhile. Adopting it needs the old database to be closed, but is quick, and uses no
 * network. The old directory is kept under a new name ("quarantined"), such as `node.replaced-by-generation-3`.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  DATABASE_FILE,
  type GenerationRecord,
  type Manifest,
  type ObjectStore,
  publishStage,
  withdrawStage,
} from "@patina/checkpoint";
import { setFloor } from "@patina/database";
import { carryOver } from "./carry-over.ts";
import { type Clocks, type CommitTime, missedCommitOf } from "./late-rows.ts";
import type { Rebuilt } from "./rebuild-data-dir.ts";
import type { Restored } from "./restore-event.ts";
import { noteRevertedRows } from "./reverted-rows.ts";
import type { StartOptions } from "./start-options.ts";

/** It is plain data, because a child process may build it. */
export interface Stage extends Rebuilt {
  readonly generation: number;
  /** When the work began. */
  readonly clocks: Clocks;
  /** If set, the old database's rows that this checkpoint lacks are saved. It does not affect what is restored. */
  readonly fence?: Manifest | undefined;
  /** The restore that ended the old database's generation, if it was committed when the work began. */
  readonly commit?: CommitTime | undefined;
  /** Set if the stage was built before its restore was committed. */
  readonly isPlanned?: true;
}

export interface Adopted {
  /** Undefined if the node starts empty. */
  readonly restored: Restored | undefined;
  /** Where the old directory is now, if there was one. */
  readonly quarantine: string | undefined;
}

type Adopter = Pick<StartOptions, "nodeDir" | "say" | "wallMs" | "onProgress">;

export async function clocksOf({ wallMs }: Adopter, objects: ObjectStore): Promise<Clocks> {
  const storeMs = await objects.now();
  return { storeMs, agentMs: wallMs?.() ?? storeMs };
}

/** `record` is the restore that began the stage's generation, if any. After an error, the old directory is in place. */
export async function adoptStage(
  { nodeDir, say, wallMs, onProgress }: Adopter,
  stage: Stage,
  record: GenerationRecord | undefined,
): Promise<Adopted> {
  const { directory, newest, fence, clocks } = stage;
  const agentMs = wallMs?.() ?? clocks.agentMs;
  const now = { agentMs, storeMs: clocks.storeMs + agentMs - clocks.agentMs };
  const database = join(directory, DATABASE_FILE);
  if (stage.isPlanned === true && record !== undefined) setFloor(database, BigInt(record.floor));
  await carryOver({ nodeDir, say, record, nowMs: now.storeMs }, database);
  const commit = stage.commit ?? (record && { atMs: record.atMs, delayMs: 0 });
  const missedCommit = commit && missedCommitOf(nodeDir, commit, now);
  if (fence !== undefined)
    noteRevertedRows({ nodeDir, say, missedCommit }, fence, record, { startsEmpty: newest === undefined });

  const name = unusedQuarantineName(nodeDir, stage.generation);
  const target = { dataDir: nodeDir, quarantineName: name, replace: true };
  const publishing = publishStage(directory, target, (phase) => onProgress?.({ phase, done: 1, total: 1 }));
  const { quarantine } = await publishing.catch(async (thrown: unknown) => {
    const moved = `${resolve(nodeDir)}.${name}`;
    if (existsSync(moved)) await withdrawStage(nodeDir, moved);
    throw thrown;
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  return { quarantine, restored: newest && { newest, operatorRestore: stage.isInitial ? record : undefined } };
}

/** If an earlier restore into the same generation has taken the usual name, `-2`, `-3` and so on is appended. */
function unusedQuarantineName(nodeDir: string, generation: number): string {
  const name = quarantineName(generation);
  for (let n = 1; ; n++) {
    const candidate = n === 1 ? name : `${name}-${n}`;
    if (!existsSync(`${resolve(nodeDir)}.${candidate}`)) return candidate;
  }
}

export function quarantineName(generation: number): string {
  return `replaced-by-generation-${generation}`;
}
