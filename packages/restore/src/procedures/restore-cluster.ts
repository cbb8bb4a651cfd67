/**
 * The procedure behind the commands `restore`, `rollback`, `rebuild` and `readmit`. It builds the cluster's new state
 * on the operator's workstation, uploads it to the object store, and has the agents switch to it.
 *
 * Each restore increases the cluster's generation number. A single write to the store commits the restore: a record
 * such as "generation 4 starts from this checkpoint", which "opens" that generation. Before that write, nothing has
 * changed. After it, every agent restores itself, even if this command is killed.
 */
import { backUpAndRecreateRecords, type ObjectStore, UPLOAD_MS_MAX } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { agentsOfCluster, findRegionAgent, type Fleet, GLOBAL_CLUSTER, settleMoves } from "@patina/operator";
import { AgentFollower } from "./agents.ts";
import { buildAndCommit, type Planned } from "./commit-restore.ts";
import { openFleetStore } from "./fleet-store.ts";
import { presentMs, assertTimeNotInFuture, checkpointIfAhead } from "./future-timestamps.ts";
import { interruptedRun, markFinished, nextGeneration, publishedRegion } from "./generations.ts";
import { assertCanKeepLeased } from "./leased-rows.ts";
import { startLocalAgents } from "./local-agents.ts";
import { overtakenError, OvertakingWatch } from "./overtaken.ts";
import { assertClusterState } from "./preconditions.ts";
import type { RestoreCluster, RestoredAgent, RestoredCluster, RestorePlan } from "./request.ts";
import { type KnownRegion, waitForRouters } from "./routers.ts";
import type { RunningAgent } from "./running-agents.ts";
import { type Survey, surveyCluster } from "./survey.ts";

/**
 * Throws `store-foreign`, `store-differs`, `data-dir-not-empty`, `region-unreachable`, `checkpoint-damaged`,
 * `agents-cannot-restore` and `checkpoint-conflict` before anything is changed. After the commit, `checkpoint-conflict`
 * means that a later restore has overtaken this one. After any other error or a kill, the same request finishes the
 * work. So it does if the result lists an agent as `not back`.
 */
export async function restoreCluster(restore: RestoreCluster): Promise<RestoredCluster> {
  const { fleet, cluster, claimant, isDryRun = false, say } = restore;
  assertCanKeepLeased(restore);
  say(`asking the agents of ${cluster}`);
  const [survey, published] = await Promise.all([surveyCluster(restore), publishedRegion(restore)]);
  const { running } = survey;
  const objects = await openFleetStore(fleet, cluster, {
    change: { work: "restore", claimant, running, isDryRun },
    say,
  });

  await assertTimeNotInFuture(objects, restore.from);

  // If an earlier run was interrupted after its commit, this run only finishes that plan.
  const earlierPlan = await planToResume(restore, objects);
  const resumed = earlierPlan && describeEarlierRun(earlierPlan, running);
  if (earlierPlan !== undefined) {
    say(`an earlier run has opened generation ${earlierPlan.generation}, and did not finish`);
  }
  const planned =
    earlierPlan === undefined
      ? await planAndCommit(restore, objects, survey, published)
      : { plan: earlierPlan, survey };
  const { plan } = planned;
  if (isDryRun) return { ...plan, ...resumed, agents: [], started: false, routersBehind: [] };
  restore.onStage?.("open", plan.generation);
  return { ...plan, ...resumed, ...(await finishRestore(restore, objects, planned)) };
}

/** Returns the plan of an interrupted run. Throws `checkpoint-conflict` if that run was overtaken, but only once. */
async function planToResume(restore: RestoreCluster, objects: ObjectStore): Promise<RestorePlan | undefined> {
  const run = await interruptedRun(restore, objects);
  if (run?.overtakenBy === undefined) return run?.plan;
  const later = { generation: run.overtakenBy.generation, operatorRestore: run.overtakenBy };
  if (restore.isDryRun !== true) return new OvertakingWatch(objects, run.plan).fail(later);
  const { message } = overtakenError(run.plan, later);
  restore.say(`${message}. The next run only reports that, and the run after it carries out this plan`);
  return undefined;
}

/** Takes the steps that follow the commit, for as long as the restore is the cluster's newest. */
async function finishRestore(
  restore: RestoreCluster,
  objects: ObjectStore,
  planned: Planned,
): Promise<Pick<RestoredCluster, "agents" | "started" | "routersBehind" | "moves">> {
  const { cluster, say } = restore;
  const { plan } = planned;
  const watch = new OvertakingWatch(objects, plan);
  const agents = await switchAgents(restore, objects, planned, watch);
  await watch.check();
  const started = agents.some(({ state }) => state === "begun anew");
  // The other agents may still serve the old data, on which the remaining steps must not act.
  const fleet = withSwitchedAgents(restore.fleet, cluster, agents);

  if (started && fleet.global.length > 0) say("waiting for the routers");
  const [routersBehind, moves] = await Promise.all([
    started ? waitForRouters(fleet, plan, watch) : [],
    // If a machine moved to or from this region after the checkpoint, the restore has undone this region's half of the
    // move.
    started && cluster !== GLOBAL_CLUSTER ? settleMoves({ fleet, mayWrite: true }) : undefined,
  ]);
  if (started) await watch.check();
  // The command fails if an agent is not back, and a script may then repeat it. That must not restore a second time.
  if (agents.every(({ state }) => state !== "not back")) await markFinished(objects, plan);
  return { agents, started, routersBehind, moves };
}

async function switchAgents(
  restore: RestoreCluster,
  objects: ObjectStore,
  { plan, survey }: Planned,
  watch: OvertakingWatch,
): Promise<RestoredAgent[]> {
  restore.say(`generation ${plan.generation} of ${plan.cluster} is open: telling the agents`);
  // This comes first, so that a slow store cannot prolong the life of the bad data.
  const follower = new AgentFollower(restore, plan, survey);
  try {
    // Make a spare copy of the record that opened the generation. If it were lost, the next agent to start would load
    // the data from before the restore.
    await backUpAndRecreateRecords(objects, plan.cluster);
    await watch.check();
    return await follower.outcome(await startLocalAgents(restore, objects, plan), watch);
  } finally {
    follower.close();
  }
}

/** Leaves out the cluster's agents that have not switched, so that later requests neither ask nor wait for them. */
export function withSwitchedAgents(fleet: Fleet, cluster: string, agents: readonly RestoredAgent[]): Fleet {
  const behind = new Set(agents.flatMap(({ agent, state }) => (state === "begun anew" ? [] : [agent])));
  const others = agentsOfCluster(fleet, cluster).filter(({ name }) => !behind.has(name));
  if (cluster === GLOBAL_CLUSTER) return { ...fleet, global: others };
  return { ...fleet, regions: { ...fleet.regions, [cluster]: others } };
}

/** Checks the cluster, builds its new state, and commits it. A dry run only returns the plan. */
async function planAndCommit(
  restore: RestoreCluster,
  objects: ObjectStore,
  survey: Survey,
  published: KnownRegion | undefined,
): Promise<Planned> {
  const { running } = survey;
  const { mode, from, source: otherFleetStore, isDryRun = false, say } = restore;
  await assertClusterState(restore, running);
  const generation = await nextGeneration(restore, objects, survey, published);
  const wantsOwnLatest = mode === "replace" && from === "latest" && otherFleetStore === undefined;
  // Agents whose rows have timestamps in the future may have stopped taking checkpoints, so that `latest` is old. In
  // that case, ask them for a fresh one first.
  if (wantsOwnLatest && !isDryRun) await checkpointIfAhead(running, await presentMs(objects), say);
  say("building and checking the new state on this host");
  return buildAndCommit(restore, objects, survey, generation);
}

/**
 * Describes how far an earlier run got. Agents switch to a new generation by themselves. If they all have, this run
 * reverts nothing, so the plan's counts of changed rows are cleared.
 */
function describeEarlierRun(
  { generation }: RestorePlan,
  running: readonly RunningAgent[],
): Pick<RestoredCluster, "resumed"> & Partial<Pick<RestoredCluster, "changed">> {
  const hasFollowed = running.length > 0 && running.every((agent) => agent.generation >= generation);
  return hasFollowed ? { resumed: "followed", changed: {} } : { resumed: "opened" };
}

/**
 * Readmits a region that started from scratch after losing both its disks and its checkpoints. The region is back at
 * generation 1, but the routers (global index servers) remember, say, generation 3, and reject what it publishes.
 * "Rolling back" to a checkpoint taken just now keeps the data, and gives it a generation that they accept.
 */
export async function readmitRegion(
  region: Omit<RestoreCluster, "from" | "mode" | "reason">,
): Promise<RestoredCluster> {
  const client = await findRegionAgent(region.fleet, region.cluster);
  const { id } = await client.call(API.createCheckpoint, { timeoutMs: UPLOAD_MS_MAX });
  return restoreCluster({
    ...region,
    from: id,
    mode: "rollback",
    keepsLeased: false,
    reason: "started over without checkpoints",
  });
}
