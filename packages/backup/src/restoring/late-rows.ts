/**
 * Tells the rows that a restore reverted on purpose from _late_ rows, which an agent acknowledged after the commit
 * because it could not follow the restore. Nobody meant to lose those, so they get a file of their own.
 *
 * Every agent accepts a few writes before it hears of a commit. They count as late only if the agent has marked itself
 * as left behind, or if it went on writing for so long that it evidently never heard.
 */
import { originNode } from "@patina/base";
import {
  generationKey,
  type GenerationRecord,
  isUnreadable,
  type ObjectStore,
  readGeneration,
} from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import type { SalvagedRow } from "@patina/database";
import { isMarkedLeftBehind } from "./left-behind-marker.ts";

/** A healthy agent hears of a commit within one poll of the store, even if the command was killed. This allows four. */
const HEARD_WITHIN_MS = 120_000;
/**
 * A record is dated before its write, which an outage of the store can delay. If the stored object is much younger than
 * that, it is a copy, for example from a move to another store.
 */
const COMMIT_DELAY_MS_MAX = 600_000;
/** How far a correct timestamp may be ahead of this host's clock, because the agent follows its peers' timestamps. */
const AHEAD_MS_MAX = 5000;

/** The restore that ended an agent's generation. All times are by the agent's clock. */
export interface Commit {
  readonly node: string;
  readonly atMs: number;
  /** A later write shows that the agent had not heard of the restore. */
  readonly heardByMs: number;
  readonly nowMs: number;
  readonly isLeftBehind: boolean;
}

/** One moment, by the store's clock and by the agent's. */
export interface Clocks {
  readonly storeMs: number;
  readonly agentMs: number;
}

/** When a restore was committed, by the store's clock. */
export interface CommitTime {
  readonly atMs: number;
  /** How long the write of the record took. */
  readonly delayMs: number;
}

/** If the agent has missed several restores, its writes were lost from the first of them on. */
export async function findCommitTime(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
  newest?: GenerationRecord,
): Promise<CommitTime | undefined> {
  const next = localGeneration + 1;
  const record = newest?.generation === next ? newest : ((await tryReadRecord(objects, cluster, next)) ?? newest);
  if (record === undefined) return undefined;
  const storedAtMs = (await objects.head(generationKey(cluster, record.generation)))?.modifiedAtMs ?? record.atMs;
  const delayMs = storedAtMs - record.atMs;
  return { atMs: record.atMs, delayMs: delayMs > 0 && delayMs <= COMMIT_DELAY_MS_MAX ? delayMs : 0 };
}

/** Returns undefined if the agent cannot have late rows, as in any restore that goes as planned. */
export function missedCommitOf(nodeDir: string, commit: CommitTime, now: Clocks): Commit | undefined {
  const node = tryReadNodeId(nodeDir);
  const isLeftBehind = isMarkedLeftBehind(nodeDir);
  if (node === undefined || (!isLeftBehind && now.storeMs - commit.atMs < HEARD_WITHIN_MS)) return undefined;
  const atMs = commit.atMs + now.agentMs - now.storeMs;
  return { node, atMs, heardByMs: atMs + commit.delayMs + HEARD_WITHIN_MS, nowMs: now.agentMs, isLeftBehind };
}

/** A damaged identity must not block the restore. */
function tryReadNodeId(nodeDir: string): string | undefined {
  try {
    return DataDir.nodeIdIn(nodeDir);
  } catch {
    return undefined;
  }
}

async function tryReadRecord(
  objects: ObjectStore,
  cluster: string,
  generation: number,
): Promise<GenerationRecord | undefined> {
  return readGeneration(objects, cluster, generation).catch((thrown: unknown) => {
    if (!isUnreadable(thrown)) throw thrown;
    return undefined;
  });
}

/** Whether this agent itself acknowledged the row after the commit. A forgotten deletion has no known writer or time. */
export function isOwnWriteSince({ node, atMs }: Commit, { origin, at, forgotten }: SalvagedRow): boolean {
  return forgotten !== true && originNode(origin) === node && Date.parse(at) > atMs;
}

/** `lastWriteMs` is the time of the agent's last own write since the commit. */
export function hasWrittenLate({ isLeftBehind, heardByMs, nowMs }: Commit, lastWriteMs: number): boolean {
  // After a wrong clock, which is a common reason to restore, the timestamps say nothing about when rows were written.
  const isDatedCorrectly = lastWriteMs <= nowMs + AHEAD_MS_MAX;
  return isLeftBehind || (isDatedCorrectly && lastWriteMs > heardByMs);
}
