/**
 * Writes an earlier state of rows back to a running cluster. Both `patina region undo` and `patina salvage replay` use
 * it. A row is normally written by the agent of the worker that owns it (see `chooseWriters` for the exceptions):
 *
 *   1. Compare all rows, and record those that differ in a plan.
 *   2. Group them into "shares", one for each table and owner, and have the operator confirm the counts.
 *   3. Ask each share's agent whether it would accept the writes.
 *   4. Write each share in small transactions. An agent skips any row that has a newer write.
 *
 * No transaction spans agents, so the operation is not atomic. Every foreseeable failure is therefore checked before
 * the first write, and a second run writes only the rows that remain.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient, RewriteAnswer, RewriteBatch } from "@patina/api";
import { AppError, asAppError, type ErrorCode, must } from "@patina/base";
import { API, REWRITE_ROWS_MAX } from "@patina/contract";
import pLimit from "p-limit";
import { addDifferencesToPlan, type WantedTable } from "./compare.ts";
import type { Difference } from "./difference.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { columnsOf } from "./live-rows.ts";
import { Plan, type Share, type WaitingRow } from "./plan.ts";

/** The choices if a row's owner has no running agent: fail, skip its rows, or let another agent write them. */
export const ABSENT_OWNERS = ["refuse", "skip", "stand-in"] as const;

export interface RewriteOptions {
  /** False for a dry run, which only reports the difference. */
  readonly mayWrite: boolean;
  /** What to do with rows whose owner has no running agent. */
  readonly absentOwners: (typeof ABSENT_OWNERS)[number];
  /** How many example rows to report for each table and outcome. */
  readonly shownMax: number;
  /** Called with the counts before anything is written. It can throw to cancel. */
  readonly confirm?: (difference: Difference) => Promise<void>;
  readonly say: (message: string) => void;
  readonly onProgress: (rows: number, total: number) => void;
}

/** One owner's rows in one table (a share), together with the agent that will write them. */
interface Writer extends Share {
  readonly client: PatinaClient;
  /** The cluster's generation at the time of the comparison. Each restore from backup increases that number. */
  readonly generation: number;
  /** True if the owner's agent is not running, so that `client` is another agent. */
  readonly isStandIn: boolean;
}

/** Every agent has to apply every write, so more concurrent writers would only slow down the region's other work. */
const WRITERS_AT_ONCE = 4;
const BATCH_BYTES_MAX = 1 << 20;
/** This timeout is longer than the time for which a restarted agent delays its writes. */
const WRITE_WITHIN_MS = 20_000;
const ATTEMPTS_MAX = 5;
const RETRY_AFTER_MS = 1000;
const TRANSIENT_ERRORS: readonly ErrorCode[] = ["agent-unreachable", "not-ready", "too-many", "store-busy"];
/** The most shares that an error message lists. */
const NAMED_MAX = 10;

/**
 * Throws only before the first write, with `owner-absent` or an agent's error. Later failures are counted in
 * `unwritten`.
 */
export async function rewrite(
  cluster: LiveCluster,
  tables: AsyncIterable<WantedTable> | Iterable<WantedTable>,
  options: RewriteOptions,
): Promise<Difference> {
  const plan = new Plan();
  try {
    for await (const wanted of tables) await addDifferencesToPlan(cluster, wanted, plan);
    const writers = chooseWriters(cluster, plan, options);
    await options.confirm?.(plan.difference(0)); // Only the counts, without example rows.
    if (options.mayWrite) await writeAll(writers, plan, options);
    return plan.difference(options.shownMax);
  } finally {
    plan.close();
  }
}

/** Chooses an agent for each share. Shares that are skipped for lack of an agent are marked as such in the plan. */
function chooseWriters({ agents, reader, generation }: LiveCluster, plan: Plan, options: RewriteOptions): Writer[] {
  const writers = plan.shares().map((share): Writer => {
    // Rows without an owner are written by the agent that the comparison has read from.
    const ownerAgent = share.owner === "" ? reader : agents.get(share.owner);
    return { ...share, client: ownerAgent ?? reader, generation, isStandIn: ownerAgent === undefined };
  });
  if (options.absentOwners === "stand-in") return writers;
  const absent = writers.filter(({ isStandIn }) => isStandIn);
  if (absent.length > 0 && options.mayWrite && options.absentOwners === "refuse") throw ownersAbsent(absent);
  // Skip each of these shares from its first row on. A dry run does so even with `refuse`, and reports the rows.
  for (const share of absent) plan.markRestUnwritten(share, 0, "owner-absent", `no agent of ${share.owner} answers`);
  return writers.filter(({ isStandIn }) => !isStandIn);
}

function ownersAbsent(shares: readonly Share[]): AppError {
  const named = shares.slice(0, NAMED_MAX).map(({ owner, rows, table }) => `${owner} (${rows} in ${table.name})`);
  const more = shares.length > NAMED_MAX ? ` and ${shares.length - NAMED_MAX} more` : "";
  return new AppError("owner-absent", `rows belong to workers whose agents do not answer: ${named.join(", ")}${more}`, {
    hint: "Nothing was changed. Start them, or add `--absent-owners skip` to leave their rows out, or `--absent-owners stand-in` to let another agent write for them.",
  });
}

async function writeAll(writers: readonly Writer[], plan: Plan, options: RewriteOptions): Promise<void> {
  const limit = pLimit(WRITERS_AT_ONCE);
  await limit.map(writers, checkWriter);
  const total = writers.reduce((sum, { rows }) => sum + rows, 0);
  let done = 0;
  options.say(`rows to write: ${total}`);
  const onWritten = (rows: number): void => {
    done += rows;
    options.onProgress(done, total);
  };
  await limit.map(writers, async (writer) => writeShare(writer, plan, onWritten));
}

/**
 * Tests whether an agent would accept the writes by sending an empty batch, which goes through the same checks as a
 * full one.
 */
async function checkWriter(writer: Writer): Promise<void> {
  try {
    await send(writer, []);
  } catch (cause) {
    const { code, message, hint = "" } = asAppError(cause);
    throw new AppError(code, `${writer.client.url}: ${message}`, { cause, hint: `Nothing was changed. ${hint}` });
  }
}

/** Writes a share in batches. `lastSentSeq` is the plan's sequence number of the last row that was sent. */
async function writeShare(writer: Writer, plan: Plan, onWritten: (rows: number) => void): Promise<void> {
  let lastSentSeq = 0;
  for (;;) {
    const rows = plan.nextBatch(writer, lastSentSeq, REWRITE_ROWS_MAX, BATCH_BYTES_MAX);
    if (rows.length === 0) return;
    const answer = await send(writer, rows).catch((thrown: unknown) => asAppError(thrown));
    if (answer instanceof AppError) {
      // `send` has used up its retries, so an agent with a transient error now counts as absent.
      const outcome = TRANSIENT_ERRORS.includes(answer.code) ? "owner-absent" : "refused";
      return plan.markRestUnwritten(writer, lastSentSeq, outcome, answer.message);
    }
    // `left` lists the rows that the agent did not write, by their position in the batch.
    for (const { row, why, detail } of answer.left)
      plan.markUnwritten(must(rows[row], "a row of the batch").seq, why, detail);
    lastSentSeq = must(rows.at(-1), "a row").seq;
    onWritten(rows.length);
  }
}

async function send(
  { client, generation, table, isStandIn }: Writer,
  rows: readonly WaitingRow[],
): Promise<RewriteAnswer> {
  const body: RewriteBatch = {
    generation,
    table: table.name,
    columns: columnsOf(table),
    stand_in: isStandIn,
    rows: rows.map(({ bytes, outcome, unlessAfter }) => {
      return { values: bytes.toString("base64"), deleted: outcome === "delete", unless_after: unlessAfter };
    }),
  };
  for (let attempt = 1; ; attempt++) {
    try {
      return await client.call(API.rewrite, { body, timeoutMs: WRITE_WITHIN_MS });
    } catch (thrown) {
      if (attempt === ATTEMPTS_MAX || !TRANSIENT_ERRORS.includes(asAppError(thrown).code)) throw thrown;
      await delay(RETRY_AFTER_MS);
    }
  }
}
