/**
 * Copies what must not go back in time from an agent's old data directory into the one that replaces it. This runs
 * after the old database has closed, while clients wait. It therefore uses no network, and must not grow with the
 * database. The old database may be damaged, so the steps that read it only log their failures.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "@patina/base";
import { DATABASE_FILE, type GenerationRecord } from "@patina/checkpoint";
import {
  type CarriedState,
  compareLeases,
  readPreservedRecords,
  readRestoredFacts,
  type Select,
  withSelect,
  writeCarriedState,
} from "@patina/database";
import { newNodeId } from "@patina/system";
import { keptLeases, saveUnfitRows } from "../salvage/leases.ts";
import { chooseLateRecords } from "./late-records.ts";
import { isMarkedLeftBehind } from "./left-behind-marker.ts";
import { keepOwnFiles } from "./own-files.ts";
import type { Say } from "./start-options.ts";

/** How many records a line of the log names. */
const RECORDS_NAMED_MAX = 20;

export interface CarryOverOptions {
  /** The old data directory. */
  readonly nodeDir: string;
  /** The restore that began the new generation, if an operator made one. */
  readonly record: GenerationRecord | undefined;
  readonly nowMs: number;
  readonly say: Say;
}

/** `newDatabase` does not exist if the node starts empty. The caller syncs the new directory. */
export async function carryOver(options: CarryOverOptions, newDatabase: string): Promise<void> {
  const { nodeDir, record, nowMs, say } = options;
  const oldDatabase = join(nodeDir, DATABASE_FILE);
  const startsEmpty = !existsSync(newDatabase);
  if (!startsEmpty && existsSync(oldDatabase)) {
    const state = await withSelect(oldDatabase, async (old) =>
      withSelect(newDatabase, async (restored) => compare(options, { old, restored, newDatabase })),
    );
    // The writes are dated as early as possible, so that they lose against what other agents have written since.
    const editor = { node: newNodeId(), wallMs: Math.floor(record?.atMs ?? nowMs) };
    if (state !== undefined) saveUnfitRows(writeCarriedState(newDatabase, state, editor), dirname(newDatabase), say);
  }
  await keepOwnFiles(nodeDir, dirname(newDatabase), say, { startsEmpty });
}

interface Databases {
  readonly old: Select;
  readonly restored: Select;
  readonly newDatabase: string;
}

/** Returns undefined if the old database has no data. */
async function compare(
  { nodeDir, record, nowMs, say }: CarryOverOptions,
  { old, restored, newDatabase }: Databases,
): Promise<CarriedState | undefined> {
  const unreadable =
    (what: string) =>
    (thrown: unknown): undefined => {
      say(`cannot read ${what} in the old database`, { reason: messageOf(thrown) });
    };
  const identity = await readIdentity(old).catch(unreadable("anything"));
  if (identity === undefined) return undefined;
  const { node, generation: oldGeneration } = identity;

  const { hasDrops, ...timestamps } = await readRestoredFacts(restored);
  const wasRunning = record?.running?.includes(node) === true || isMarkedLeftBehind(nodeDir);
  const { writes, doubtful } = chooseLateRecords(
    await readPreservedRecords(old, unreadable("some tokens, orders or events")),
    await readPreservedRecords(restored, rethrow),
    { ...timestamps, record, oldGeneration, wasRunning, nowMs },
  );
  if (writes.length > 0) say("carrying over late changes to tokens, orders and events", { changes: writes.length });
  if (doubtful.length > 0) {
    const records = doubtful.slice(0, RECORDS_NAMED_MAX).map(({ id }) => id);
    const details = { changes: doubtful.length, records: records.join(" ") };
    say("some changes to tokens, orders or events may be outdated, and stay only in the old database", details);
  }

  const comparison =
    record && (await compareLeases(old, restored, BigInt(record.floor)).catch(unreadable("the leases")));
  return {
    records: writes,
    leases: record && comparison && keptLeases(comparison, record, oldGeneration, dirname(newDatabase)),
    droppedRowsFrom: hasDrops ? join(nodeDir, DATABASE_FILE) : undefined,
    onUnreadable: unreadable("this worker's rows"),
  };
}

async function readIdentity(select: Select): Promise<{ node: string; generation: number } | undefined> {
  if ((await select(["1"], "sqlite_schema WHERE name = '_patina_meta'", [])).length === 0) return undefined;
  const rows = await select(["key", "value"], "_patina_meta WHERE key IN ('node', 'generation')", []);
  const meta = new Map(rows.map(([key, value]) => [key, String(value)]));
  const generation = meta.get("generation");
  return generation === undefined ? undefined : { node: meta.get("node") ?? "", generation: Number(generation) };
}

function rethrow(thrown: unknown): never {
  throw thrown;
}
