/**
 * The agent's side of `patina region undo` and `patina salvage replay`, which write earlier row values back into a
 * running cluster. The command sends the rows in batches. Each row is written only if it has not changed since the
 * command read it, and the response lists the rows that were skipped. A batch can safely be sent again if its response
 * was lost.
 */
import type { AgentPort, Requester, RewriteAnswer, RewriteBatch } from "@patina/api";
import { AppError, type ErrorCode, messageOf, type ReplicaState, type RowWrite, type SqlValue } from "@patina/base";
import { decodeKey, defaultDatabaseLimits, parseSchema, type TableSchema } from "@patina/database";
import { isSameRow } from "./decide.ts";

type Agent = Pick<AgentPort, "cluster" | "schema" | "write" | "object">;

/**
 * A single row can cause these errors. The batch is then retried row by row, so that the other rows are still written.
 */
const ROW_ERRORS: readonly ErrorCode[] = [
  "not-owner",
  "sql-error",
  "bad-request",
  "row-too-large",
  "transaction-too-large",
];

/** Throws `not-ready`, `generation-over`, `table-unknown`, `bad-request`, and database errors. */
export async function rewriteAt(
  agent: Agent,
  replica: ReplicaState,
  batch: RewriteBatch,
  asker: Requester,
): Promise<RewriteAnswer> {
  const table = tableFor(agent, replica, batch);
  const writes = batch.rows.map((row): RowWrite => ({
    table: table.name,
    values: valuesOf(batch.columns, row.values),
    deleted: row.deleted,
    // The write skips the row, without an error, if the row has changed after this timestamp.
    unlessAfter: BigInt(row.unless_after),
    // In a table with an owner column, only the worker that owns a row may write it. If that worker has no running
    // agent, the command sets `stand_in`, and this agent claims the row in order to write it.
    ...(batch.stand_in && table.ownerColumn !== undefined ? { claim: true } : {}),
  }));
  if (writes.length === 0) return { left: [] };
  const batchOutcome = await agent.write({ kind: "rows", rows: writes }, asker);
  if (batchOutcome.ok) {
    const hasChangedEveryRow = batchOutcome.rows.length === writes.length;
    if (hasChangedEveryRow) return { left: [] };
    return { left: writes.flatMap((write, row) => reportIfSkipped(agent, table, write, row)) };
  }
  if (!ROW_ERRORS.includes(batchOutcome.error.code)) throw batchOutcome.error;
  const retries = writes.map(async (write, row) => retryAlone(agent, asker, table, write, row));
  return { left: (await Promise.all(retries)).flat() };
}

/** The rows that were left unwritten, each with its index in the batch (`row`) and the reason. */
type SkippedRows = RewriteAnswer["left"];

async function retryAlone(
  agent: Agent,
  asker: Requester,
  table: TableSchema,
  write: RowWrite,
  row: number,
): Promise<SkippedRows> {
  const outcome = await agent.write({ kind: "rows", rows: [write] }, asker);
  if (outcome.ok) return reportIfSkipped(agent, table, write, row);
  if (!ROW_ERRORS.includes(outcome.error.code)) throw outcome.error;
  return [{ row, why: "refused", detail: outcome.error.message }];
}

/** A successful write may have skipped its row because of a newer change, so this reads the row back. */
function reportIfSkipped(agent: Agent, table: TableSchema, write: RowWrite, row: number): SkippedRows {
  return hasWantedState(agent, table, write) ? [] : [{ row, why: "newer" }];
}

/**
 * Validates the batch, and returns its table. The user's schema has none of Patina's internal tables, so a batch cannot
 * write tokens or members.
 */
function tableFor(agent: Agent, replica: ReplicaState, batch: RewriteBatch): TableSchema {
  const hint = "Run the command again.";
  const { name, generation } = agent.cluster;
  if (!replica.may("update-records"))
    throw new AppError("not-ready", "the agent has not caught up, so it may lack newer writes", { hint });
  // The generation differs if an operator has restored the cluster since the command read the rows.
  if (batch.generation !== generation)
    throw new AppError("generation-over", `${name} is in generation ${generation}, not ${batch.generation}`, { hint });
  const table = parseSchema(agent.schema().sql).tables.find((it) => it.name === batch.table);
  if (table === undefined) throw new AppError("table-unknown", `no such table: ${batch.table}`, { hint });
  return table;
}

function valuesOf(columns: readonly string[], base64: string): Record<string, SqlValue> {
  try {
    // The values are encoded in the same format as a row's primary key.
    const values = decodeKey(Buffer.from(base64, "base64"), defaultDatabaseLimits.transactionBytesMax);
    if (values.length !== columns.length) throw new Error(`${values.length} values for ${columns.length} columns`);
    return Object.fromEntries(columns.map((name, i) => [name, values[i] ?? null]));
  } catch (cause) {
    const hint = "Use `patina region undo --region REGION --to TIME` or `patina salvage replay --region REGION`.";
    throw new AppError("bad-request", `a row cannot be read: ${messageOf(cause)}`, { cause, hint });
  }
}

/** Whether the row already has the wanted values, for example because an earlier attempt wrote them. */
function hasWantedState(agent: Agent, table: TableSchema, { values, deleted }: RowWrite): boolean {
  const found = agent.object(table.name, Object.fromEntries(table.key.map((name) => [name, values[name] ?? null])));
  // The key is not compared, because the row may have it in another spelling, such as 1 for 1.0.
  const currentValues =
    found && Object.keys(values).map((name) => (table.key.includes(name) ? values : found.values)[name] ?? null);
  return isSameRow(deleted === true ? undefined : Object.values(values), currentValues);
}
