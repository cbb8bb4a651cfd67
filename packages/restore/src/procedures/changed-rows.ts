/** Estimates how many rows a restore will revert, by comparing the checkpoint with a few running agents. */
import { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { parseSchema, quoteName } from "@patina/database";
import { type AgentCheck, isGuardedByCheck } from "./agent-checks.ts";
import type { RestoreCluster } from "./request.ts";
import { ANSWER_WITHIN_MS } from "./running-agents.ts";

const COUNTED_WITHIN_MS = 120_000;
/** Once one agent has counted, the others only improve the estimate, and get this much longer. */
const STRAGGLERS_MS = 2000;
/**
 * How many agents are asked to count. One is not enough, because agents on different sides of a network partition have
 * different rows.
 */
const COUNTING_MAX = 4;

type Counts = Record<string, number>;

/**
 * Returns the largest of these lower bounds for each table:
 * - The rows that an agent has changed since the checkpoint.
 * - The difference in size. If an agent has 70 rows and the checkpoint 100, at least 30 change, even if the agent never
 *   had those rows or no longer remembers deleting them.
 */
export async function changedRows(
  restore: RestoreCluster,
  checks: readonly AgentCheck[],
  checkpoint: string,
  restored: Counts,
): Promise<Counts> {
  const { isForced, say } = restore;
  const changed: Counts = {};
  const raiseEstimates = (counts: Readonly<Counts>): void => {
    for (const [table, rows] of Object.entries(counts)) if (rows > (changed[table] ?? 0)) changed[table] = rows;
  };
  const isTroubled = (check: AgentCheck): boolean => "faults" in check;
  const asked = checks.toSorted((a, b) => Number(isTroubled(a)) - Number(isTroubled(b))).slice(0, COUNTING_MAX);
  const willStage = checks.some(({ agent }) => !isGuardedByCheck(restore, agent));
  const stragglers = new AbortController();
  const { signal } = stragglers;
  let timer: NodeJS.Timeout | undefined;
  const outcomes = await Promise.allSettled(
    asked.map(async (check) => {
      const { api } = check.agent;
      // An agent that gave no verdict may only be slow, and deserves the full time if there is nobody else to ask.
      const isWorthWaitingFor =
        !isTroubled(check) || (!willStage && asked.every(({ verdict }) => verdict === "unknown"));
      const client = new PatinaClient(api, { timeoutMs: isWorthWaitingFor ? COUNTED_WITHIN_MS : ANSWER_WITHIN_MS });
      const sizing = sizeDifferences(api, restored).then(raiseEstimates);
      const counting = client.call(API.countBeyondCheckpoint, { path: { id: checkpoint }, signal });
      raiseEstimates((await counting.finally(async () => sizing)).rows);
      timer ??= setTimeout(() => stragglers.abort(), STRAGGLERS_MS);
    }),
  );
  clearTimeout(timer);
  const [first] = outcomes;
  if (first?.status !== "rejected" || outcomes.some(({ status }) => status === "fulfilled")) return changed;
  // Without a verdict or a stage, a count is the only evidence that any agent can read the checkpoint.
  const hasVerdict = checks.some(({ verdict }) => verdict === "able" || verdict === "unable");
  if (!hasVerdict && !willStage && isForced !== true) throw first.reason;
  say(`no agent can count the changed rows, so the plan may show too few: ${messageOf(first.reason)}`);
  return changed;
}

/** Stops at the first failure, because an agent that is too busy for queries must not delay or prevent a restore. */
async function sizeDifferences(api: string, restored: Counts): Promise<Counts> {
  const client = new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS });
  const differences: Counts = {};
  const schema = await client.call(API.getSchema).catch(() => undefined);
  for (const { name } of schema === undefined ? [] : parseSchema(schema.sql).tables) {
    const count = await client.query(`SELECT count(*) FROM ${quoteName(name)}`).catch(() => undefined);
    if (count === undefined) break;
    differences[name] = Math.abs(Number(count.rows[0]?.[0]) - (restored[name] ?? 0));
  }
  return differences;
}
