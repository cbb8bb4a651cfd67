/**
 * Counts the leased rows that a restore would change, and copies them into the initial database if they are kept.
 *
 * Each agent carries over its own leases when it switches. Without this copy, however, the first agent to switch would
 * list the other workers' dead machines until those workers had switched too.
 */
import { PatinaClient } from "@patina/api/client";
import { revocationTimesByNode } from "@patina/backup";
import { AppError, messageOf, originNode } from "@patina/base";
import type { ObjectStore } from "@patina/checkpoint";
import { carryOverLeases, compareLeases, describeImage, type LeaseComparison } from "@patina/database";
import { GLOBAL_CLUSTER, mapLimited } from "@patina/operator";
import { select } from "../rewrite/exact-query.ts";
import { previousRestore } from "./generations.ts";
import { type LeaseSources, leaseSources } from "./lease-sources.ts";
import type { InitialDatabase } from "./opening.ts";
import { keepsLeasedRows, type RestoreCluster, type RestorePlan } from "./request.ts";
import { namesOf, type RunningAgent } from "./running-agents.ts";
import { isAboutToSwitch, type Survey } from "./survey.ts";

/** An agent that hangs must not hold up the restore. */
const QUERY_SECONDS_MAX = 15;

/** Throws `bad-request` if the request asks to keep leased rows where there are none. */
export function assertCanKeepLeased({ keepsLeased, cluster, mode }: RestoreCluster): void {
  if (keepsLeased !== true) return;
  if (cluster === GLOBAL_CLUSTER)
    throw new AppError("bad-request", "the global tier has no leases", { hint: "Leave out --keep-leased." });
  if (mode === "restore")
    throw new AppError("bad-request", "--keep-leased takes its rows from the agents' existing data", {
      hint: "Add --replace, or leave out --keep-leased.",
    });
}

/** Returns the plan's field `leased`, unless there is nothing to say about leases. */
export async function planLeases(
  restore: RestoreCluster,
  objects: ObjectStore,
  { database }: InitialDatabase,
  survey: Survey,
  generation: number,
): Promise<Pick<RestorePlan, "leased">> {
  if (restore.cluster === GLOBAL_CLUSTER) return {};
  const { leased } = await compareAgents(restore, database, await findSources(restore, objects, survey, generation));
  const isEmpty = Object.keys(leased.rows).length + leased.unread.length === 0;
  return isEmpty && !leased.isKept && restore.keepsLeased === undefined ? {} : { leased };
}

/**
 * Copies the running agents' leases and their rows if they are kept, and returns the updated plan. Call it
 * just before the commit, because machines come and go while the operator reads the plan.
 */
export async function keepLeasedRows(
  restore: RestoreCluster,
  objects: ObjectStore,
  { database, origin, atMs }: InitialDatabase,
  survey: Survey,
  plan: RestorePlan,
): Promise<RestorePlan> {
  if (!keepsLeasedRows(restore)) return plan;
  const sources = await findSources(restore, objects, survey, plan.generation);
  const { comparisons, leased } = await compareAgents(restore, database, sources);
  if (comparisons.every(({ leases }) => leases.length === 0)) return { ...plan, leased };
  const editor = { node: originNode(origin), wallMs: atMs };
  const unfit = comparisons.flatMap((comparison) => carryOverLeases(database, comparison, editor));
  if (unfit.length > 0)
    restore.say(`leased rows that do not fit the restored database: ${unfit.length}. Their agents will save them`);
  const { digest, tables } = describeImage(database);
  const rows = Object.fromEntries(Object.entries(tables).map(([table, it]) => [table, it.rows ?? 0]));
  return { ...plan, digest, rows, leased };
}

async function findSources(
  { cluster }: RestoreCluster,
  objects: ObjectStore,
  { running, revoked }: Survey,
  generation: number,
): Promise<LeaseSources<RunningAgent>> {
  const parent = generation - 1;
  const revokedNodes = revocationTimesByNode(revoked);
  const holders = running
    .filter(({ node }) => !revokedNodes.has(node))
    .map((agent) => ({ ...agent, isSwitching: agent.generation < parent && isAboutToSwitch(agent.readiness) }));
  return leaseSources(holders, parent, await previousRestore(objects, cluster, generation));
}

async function compareAgents(
  restore: RestoreCluster,
  database: string,
  { kept, unreverted, outdated, keepLeasedFrom }: LeaseSources<RunningAgent>,
): Promise<{ comparisons: LeaseComparison[]; leased: NonNullable<RestorePlan["leased"]> }> {
  const keepsLeased = keepsLeasedRows(restore);
  const unread: string[] = [];
  const results = await mapLimited(kept, async ({ api, name }) => {
    const client = new PatinaClient(api);
    try {
      return [await compareLeases(async (...query) => select(client, ...query, QUERY_SECONDS_MAX), database)];
    } catch (thrown) {
      restore.say(`cannot read the leases of ${name}: ${messageOf(thrown)}`);
      unread.push(name);
      return [];
    }
  });
  const comparisons = results.flat();
  const changed = comparisons.flatMap(({ leases }) => leases).filter(({ rows }) => rows.length > 0);
  const rows = Object.fromEntries(changed.map((lease) => [lease.name, lease.rows.length]));
  const exceptions = keepsLeased && {
    ...(unreverted.length > 0 && { unreverted: namesOf(unreverted) }),
    ...(outdated.length > 0 && { outdated: namesOf(outdated) }),
    ...(Object.keys(keepLeasedFrom).length > 0 && { keptFrom: keepLeasedFrom }),
  };
  return { comparisons, leased: { isKept: keepsLeased, rows, unread: unread.sort(), ...exceptions } };
}
