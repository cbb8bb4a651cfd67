/**
 * Decides which orders, tokens and events an agent carries over from its old database. The restore command has copied
 * those that it could read, so this concerns the _late_ ones, which it had not seen.
 *
 * Each agent decides alone, and some do so days after the others. Every carried write therefore gets a timestamp that
 * follows from its original one and from the generation's record. Replication then picks the latest write of a record,
 * whichever agent has carried it, and in whichever order the agents switch.
 */
import { type Hlc, hlcFromMs, hlcToMs, Ranges, type RowWrite } from "@patina/base";
import { type GenerationRecord, shortOrigin } from "@patina/checkpoint";
import {
  ACCESS_RECORDS,
  ORDERS,
  type PreservedRecord,
  recordKindOf,
  type RestoredFacts,
  TOKENS,
} from "@patina/database";

/** How far a correct timestamp may be ahead of the store's clock. */
const AHEAD_MAX = hlcFromMs(5000);
/**
 * The command's copies have timestamps up to the generation's floor, so a carried write must lie above the floor. Unless
 * its own timestamp does, it is squeezed into a band of twice this width. No agent has switched by the end of the band.
 */
const HALF_BAND = hlcFromMs(64);
/** Distances up to this are kept in the band, and longer ones shrink logarithmically. Any timestamp then fits. */
const EXACT_DISTANCE_MAX = 2 ** 17;

export interface Switch extends Pick<RestoredFacts, "horizon" | "builtAt"> {
  /** Undefined if the generation's record is lost. */
  readonly record: GenerationRecord | undefined;
  readonly oldGeneration: number;
  /** Whether the agent is known to have been running in the old generation at the commit, or after it. */
  readonly wasRunning: boolean;
  readonly nowMs: number;
}

export interface LateRecords {
  readonly writes: RowWrite[];
  /** The records that may be late, but whose carrying could undo a later change. */
  readonly doubtful: PreservedRecord[];
}

type Verdict = RowWrite | "doubtful" | undefined;

export function chooseLateRecords(
  old: readonly PreservedRecord[],
  restored: readonly PreservedRecord[],
  facts: Switch,
): LateRecords {
  const restoredById = new Map(restored.map((it) => [it.id, it]));
  const late: LateRecords = { writes: [], doubtful: [] };
  for (const change of old) {
    const verdict = judge(change, restoredById.get(change.id), facts);
    if (verdict === "doubtful") late.doubtful.push(change);
    else if (verdict !== undefined) late.writes.push(verdict);
  }
  return late;
}

function judge(change: PreservedRecord, present: PreservedRecord | undefined, facts: Switch): Verdict {
  if (change.table !== TOKENS.table) return judgeByTime(change, present, facts);
  // A restore must never make a revoked credential valid again, so time plays no part in these two rules.
  const { table, values, deleted } = change;
  const kind = recordKindOf(table, String(values["id"]));
  const isPresent = present?.deleted === false;
  if (kind?.restore === "in-any-copy") return deleted || isPresent ? undefined : { table, values };
  const isIdReused = kind === ACCESS_RECORDS.signer || kind === ACCESS_RECORDS.use;
  if (!isIdReused && deleted && isPresent) return { table, values, deleted };
  if (!isIdReused && present?.deleted === true) return undefined;
  const verdict = judgeByTime(change, present, facts);
  if (isIdReused || !deleted || typeof verdict !== "object") return verdict;
  // Another agent may still carry the token's creation, which must lose whatever the old clocks said.
  const stamps = [verdict.stamp?.hlc ?? 0n, hlcFromMs(facts.nowMs), BigInt(facts.record?.floor ?? 0) + 3n * HALF_BAND];
  return { ...verdict, stamp: { epoch: 0, hlc: stamps.reduce((a, b) => (a > b ? a : b)) } };
}

function judgeByTime(change: PreservedRecord, present: PreservedRecord | undefined, facts: Switch): Verdict {
  const { record, oldGeneration, horizon } = facts;
  if (record === undefined) return undefined;
  const { table, values, deleted, origin, version } = change;
  const copied = record.copied?.generation === oldGeneration ? record.copied : undefined;
  // Stored by 0.7.0: a record without `copied`. An agent that has missed an earlier restore is in the same position.
  const isLate =
    copied === undefined
      ? change.hlc > facts.builtAt
      : !Ranges.parse(copied.versions[shortOrigin(origin)] ?? "").has(version);
  if (!isLate) return undefined;

  const original = copied === undefined ? undraggedTime(change) : change.hlc;
  const hlc = stampOf(original, BigInt(record.floor), copied && BigInt(copied.latest), facts.nowMs);
  if (present !== undefined && present.hlc >= hlc) return undefined;
  if (table === ORDERS.table) {
    // The command has restamped its copy, but kept its date. This agent may never have received that later order.
    const isCopy = present !== undefined && present.hlc <= BigInt(record.floor);
    if (isCopy && Number(present.values["at"]) > hlcToMs(change.hlc)) return undefined;
  } else if (present !== undefined && hasSameValues(change, present)) return undefined;

  // Without `copied`, a wrong clock can make an outdated record look late. Only a running agent's records are current.
  if (copied === undefined && !facts.wasRunning) return "doubtful";
  // Another agent may have carried the record, and its deletion in the new generation may have left no trace.
  if (present === undefined && table !== ORDERS.table && hlc <= horizon) return deleted ? undefined : "doubtful";
  const date = table === ORDERS.table && { at: BigInt(Math.min(Number(values["at"]), hlcToMs(hlc))) };
  return { table, values: { ...values, ...date }, deleted, stamp: { epoch: 0, hlc } };
}

/**
 * Timestamps stay far ahead after a wrong clock has been corrected. Without `copied`, the band cannot keep such distant
 * ones apart, so an order's own date stands in.
 */
function undraggedTime({ table, values, hlc }: PreservedRecord): Hlc {
  const date = table === ORDERS.table ? hlcFromMs(Math.max(0, Number(values["at"]) || 0)) : hlc;
  return hlc - date > AHEAD_MAX ? date : hlc;
}

function hasSameValues(one: PreservedRecord, other: PreservedRecord): boolean {
  return one.deleted === other.deleted && Object.entries(one.values).every(([name, it]) => other.values[name] === it);
}

/**
 * Returns the timestamp of a carried write. `latestRead` is the latest timestamp that the command has seen, if the record
 * tells. A write keeps its own timestamp only if the old generation's clocks were right. Otherwise it keeps its order
 * among the carried writes, but loses to every write of the new generation.
 */
export function stampOf(original: Hlc, floor: Hlc, latestRead: Hlc | undefined, nowMs: number): Hlc {
  const wereClocksRight = latestRead !== undefined && latestRead <= floor + AHEAD_MAX;
  if (wereClocksRight && original > floor + 2n * HALF_BAND && original <= hlcFromMs(nowMs) + AHEAD_MAX) return original;
  const distance = Number(original - (latestRead ?? floor));
  const ratio = Math.abs(distance) / EXACT_DISTANCE_MAX;
  const shrunk = ratio <= 1 ? distance : Math.sign(distance) * Math.round(EXACT_DISTANCE_MAX * (1 + Math.log(ratio)));
  return floor + HALF_BAND + BigInt(Math.max(1 - Number(HALF_BAND), Math.min(shrunk, Number(HALF_BAND))));
}
