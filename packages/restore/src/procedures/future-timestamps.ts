/**
 * Keeps future times out of a restore. A host with a wrong clock can write rows with future timestamps, which would win
 * against all correct writes until that time arrives. An operator's restore therefore lowers such timestamps to the
 * present. This file also rejects a restore to a time that lies in the future.
 */
import { PatinaClient } from "@patina/api/client";
import { isFutureTimestamp, type RestoreState, tipOf, withRestoredState } from "@patina/backup";
import { AppError, messageOf, type RowWrite } from "@patina/base";
import { type Chain, type ObjectStore, timeOf, UPLOAD_MS_MAX } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { deletionsLostToFutureRowsIn, restampImage } from "@patina/database";
import { mapLimited } from "@patina/operator";
import { newNodeId, systemNow } from "@patina/system";
import type { RunningAgent } from "./running-agents.ts";

/**
 * How many agents with future timestamps, and how many without, are asked for a checkpoint. A few suffice, because the
 * agents in each group have each other's writes.
 */
const AGENTS_PER_GROUP_MAX = 3;
/** How far in the future a requested time may be. This allows for clock skew, but catches a wrong time zone. */
const AHEAD_MS_MAX = 10 * 60_000;

/**
 * The later of the store's and this host's time, so that a store with a slow clock does not make correct timestamps
 * look like future ones.
 */
export async function presentMs(objects: ObjectStore): Promise<number> {
  return Math.floor(Math.max(await objects.now(), systemNow().wallMs));
}

/**
 * Throws `bad-request` for a time more than `AHEAD_MS_MAX` ahead. Such a time would select the latest checkpoint,
 * which contains the very mistake that the operator wants to revert.
 */
export async function assertTimeNotInFuture(objects: ObjectStore, which: string | undefined): Promise<void> {
  const atMs = which === undefined ? undefined : await timeOf(objects, which);
  if (atMs === undefined) return;
  const nowMs = await presentMs(objects);
  if (atMs - nowMs <= AHEAD_MS_MAX) return;
  const [at, now] = [atMs, nowMs].map((ms) => new Date(ms).toISOString());
  throw new AppError("bad-request", `${at} is in the future: it is ${now} now`, {
    hint: "Nothing was changed. `Z` means UTC, so leave it out for your own time zone. For the newest state, write `latest`.",
  });
}

/**
 * Asks agents for a checkpoint if any of them has future timestamps. Agents that disagree about such writes may never
 * count as caught up, and then take no checkpoints on their own.
 */
export async function checkpointIfAhead(
  running: readonly RunningAgent[],
  nowMs: number,
  say: (message: string) => void,
): Promise<void> {
  const isAheadByAgent = await mapLimited(running, async (agent) => hasFutureTimestamps(agent, nowMs));
  const agentsAhead = running.filter((_, i) => isAheadByAgent[i]);
  if (agentsAhead.length === 0) return;
  const otherAgents = running.filter((agent) => !agentsAhead.includes(agent));
  const agentsToCheckpoint = [
    ...agentsAhead.slice(0, AGENTS_PER_GROUP_MAX),
    ...otherAgents.slice(0, AGENTS_PER_GROUP_MAX),
  ];
  say("agents have timestamps from the future: taking checkpoints of their current data");
  await mapLimited(agentsToCheckpoint, async ({ api, name }) => {
    try {
      await new PatinaClient(api).call(API.createCheckpoint, { timeoutMs: UPLOAD_MS_MAX });
    } catch (thrown) {
      say(
        `${name} could not take a checkpoint, so rows that only this agent has will be set aside: ${messageOf(thrown)}`,
      );
    }
  });
}

/** Asks for the agent's highest timestamp (`hlc`, for hybrid logical clock). */
async function hasFutureTimestamps(agent: RunningAgent, nowMs: number): Promise<boolean> {
  // Ignore a failure, because an agent that is too busy for queries must not prevent a restore.
  const answer = await new PatinaClient(agent.api)
    .query("SELECT CAST(max(hlc) AS TEXT) FROM _patina_origins")
    .catch(() => undefined);
  const hlc = answer?.rows[0]?.[0];
  return typeof hlc === "string" && isFutureTimestamp(BigInt(hlc), nowMs);
}

/** `database` was restored with the options `restore`. Returns false if it has no future timestamps. */
export async function lowerFutureTimestamps(
  restore: RestoreState,
  { database, branches }: { readonly database: string; readonly branches: readonly Chain[] },
  nowMs: number,
): Promise<boolean> {
  // The last checkpoint of a chain (its tip) records the highest timestamp in the data as `hlc`.
  if (!branches.some((chain) => isFutureTimestamp(BigInt(tipOf(chain).hlc), nowMs))) return false;
  restore.say?.("the data has timestamps from the future, which are lowered to the present");
  const deletions = await overriddenDeletions(restore, database, nowMs);
  for (const { table, values } of deletions)
    restore.say?.(
      `${table} (${Object.values(values).join(", ")}) has a future timestamp, and another member has deleted it: it stays deleted`,
    );
  restampImage(database, deletions, { node: newNodeId(), wallMs: nowMs });
  return true;
}

/**
 * Finds the deletions that lost against a future timestamp: a row is written with next year's date, and its deletion
 * today counts as older. Such deletions survive only in the checkpoints of members that did not apply the future
 * writes, so this restores those checkpoints separately.
 */
async function overriddenDeletions(restore: RestoreState, database: string, nowMs: number): Promise<RowWrite[]> {
  try {
    const withoutFuture = { ...restore, stampsUntilMs: nowMs, say: () => undefined };
    return await withRestoredState(withoutFuture, (state) =>
      deletionsLostToFutureRowsIn(database, state.database, nowMs),
    );
  } catch (thrown) {
    // This search is optional, so an unusable checkpoint or a full disk does not stop the restore.
    if (!(thrown instanceof AppError && /^checkpoint-|^disk-full$/.test(thrown.code))) throw thrown;
    restore.say?.(`cannot look for deletions that future timestamps have overridden: ${thrown.message}`);
    return [];
  }
}
