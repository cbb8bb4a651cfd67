/**
 * Builds the database from which a restored cluster will start, has the operator confirm the plan, and commits the
 * restore. The database has the backup's data, but preserves the running agents' current API tokens and worker drains.
 * If the global app index is recreated from the regions instead of a backup, the user's tables are preserved too.
 */
import { statSync } from "node:fs";
import { generationKey, type ObjectStore, withManifestCache } from "@patina/checkpoint";
import { type AgentCheck, assertEnoughAgentsCanRestore } from "./agent-checks.ts";
import { recentCheckpointOf } from "./cluster-up-or-down.ts";
import { compareWithCluster } from "./comparison.ts";
import { openNextGeneration } from "./generations.ts";
import { keepLeasedRows } from "./leased-rows.ts";
import { withInitialDatabase, type InitialDatabase } from "./opening.ts";
import { planOf } from "./plan.ts";
import type { RestorePlan, RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";
import { Staging } from "./staging.ts";
import { uploadInitialDatabase } from "./store-opening.ts";
import { type Survey, surveyCluster } from "./survey.ts";
import { faultLines, planSwitching } from "./switching.ts";

/** A plan, and the latest survey of its cluster. */
export interface Planned {
  readonly plan: RestorePlan;
  readonly survey: Survey;
}

interface Built extends Planned {
  readonly database: InitialDatabase;
  readonly checks: readonly AgentCheck[];
}

/**
 * Builds the database, commits the restore, and returns its plan. A dry run neither asks the operator nor commits.
 * `generation` is the cluster's next generation, a number that each restore increases.
 */
export async function buildAndCommit(
  restore: RestoreCluster,
  objects: ObjectStore,
  firstSurvey: Survey,
  generation: number,
): Promise<Planned> {
  const { cluster, say } = restore;
  const { running } = firstSurvey;
  const keepsUserTables = restore.from === undefined; // Without a checkpoint, the global index is being recreated.
  // `ordersDigest` changes with an agent's tokens and drains, and `userDataDigest` with the user's tables.
  const preservedDigestOf = ({ ordersDigest, userDataDigest }: RunningAgent): string =>
    ordersDigest + (keepsUserTables ? userDataDigest : "");
  const digestsBeforeBuild = new Set(running.map(preservedDigestOf));
  // The database may be built twice. Fix the list of checkpoints now, so that `latest` in the second build still means
  // the checkpoint that the operator has confirmed.
  const storeWithFixedList = withManifestCache(objects, cluster);
  const mayBeRunning = running.length === 0 ? await recentCheckpointOf(storeWithFixedList, cluster) : undefined;
  const withBuilt = async <T>(survey: Survey, use: (built: Built) => Promise<T>): Promise<T> =>
    withInitialDatabase(restore, storeWithFixedList, { survey, generation }, async (database) => {
      const comparison = await compareWithCluster(restore, objects, database, survey, generation);
      const plan = {
        ...planOf(restore, survey, database, comparison, generation),
        ...(mayBeRunning && { mayBeRunning }),
      };
      return use({ plan, survey, database, checks: comparison.checks });
    });

  const first = await withBuilt<Planned | { readonly retryWith: Survey }>(firstSurvey, async (built) => {
    if (restore.isDryRun === true) return built;
    await restore.confirm?.(built.plan);
    // Somebody may have revoked a token while the operator was reading the plan, and the built database would make
    // that token valid again. So survey the agents again, and rebuild if the preserved data has changed.
    const survey = running.length > 0 ? await surveyCluster(restore, firstSurvey) : firstSurvey;
    const isOutdated = survey.running.some((agent) => !digestsBeforeBuild.has(preservedDigestOf(agent)));
    return isOutdated ? { retryWith: survey } : commit(restore, objects, built, survey);
  });
  if ("plan" in first) return first;

  // The second build is committed without another confirmation.
  say(`${keepsUserTables ? "your tables, " : ""}tokens or drains have changed meanwhile: building the new state again`);
  return withBuilt(first.retryWith, async (rebuilt) => commit(restore, objects, rebuilt, rebuilt.survey));
}

/**
 * Uploads the database, has the agents stage it, and commits the restore by writing the cluster's next generation
 * number to the store. The messages call that write "opening" the generation.
 */
async function commit(restore: RestoreCluster, objects: ObjectStore, built: Built, survey: Survey): Promise<Planned> {
  const { say } = restore;
  const withLeases = await keepLeasedRows(restore, objects, built.database, survey, built.plan);
  const { generation, refused } = withLeases;
  const bytes = statSync(built.database.database).size;
  say(`storing it in ${objects.url}`);
  const manifest = await uploadInitialDatabase(objects, built.database);
  const planned = { generation, checkpoint: manifest.id, ...(refused && { refused }) };
  const staging = new Staging(restore.isAtOnce === true ? [] : survey.running, planned, say);
  try {
    const staged = await staging.build(bytes);
    // Stages fail if another operator was first. The commit then fails too, and names that restore.
    const isTaken =
      staged.some(({ verdict }) => verdict === "unable") &&
      (await objects.head(generationKey(restore.cluster, generation))) !== undefined;
    const plan = isTaken ? withLeases : { ...withLeases, ...judgeStages(restore, built, staged) };
    say(`opening generation ${generation}`);
    restore.onStage?.("opening", generation);
    await openNextGeneration(restore, objects, manifest, plan, built.database.copied);
    return { plan, survey };
  } catch (thrown) {
    await staging.discard();
    throw thrown;
  }
}

/** Replaces the plan's checks with the outcomes of the stages. Throws `agents-cannot-restore`. */
function judgeStages(
  restore: RestoreCluster,
  { plan, survey, checks }: Built,
  staged: readonly AgentCheck[],
): Pick<RestorePlan, "switching"> {
  const latest = new Map(checks.map((check) => [check.agent.api, check]));
  for (const check of staged) {
    // A stage without an outcome does not refute the agent's own verdict.
    const isKnownUnable = latest.get(check.agent.api)?.verdict === "unable";
    if (check.verdict !== "unknown" || !isKnownUnable) latest.set(check.agent.api, check);
  }
  const judged = planSwitching(restore, survey, [...latest.values()]);
  assertEnoughAgentsCanRestore(restore, judged);
  const shown = new Set(faultLines(plan));
  for (const line of faultLines(judged)) if (!shown.has(line)) restore.say(line);
  return judged;
}
