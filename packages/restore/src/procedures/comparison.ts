/** Compares the new database with the running cluster, for the plan. The questions are independent, and asked together. */
import type { ObjectStore } from "@patina/checkpoint";
import { describeImage } from "@patina/database";
import { type AgentCheck, assertEnoughAgentsCanRestore, checkAgents, isGuardedByCheck } from "./agent-checks.ts";
import { changedRows } from "./changed-rows.ts";
import { planEvictions } from "./evictions.ts";
import { planLeases } from "./leased-rows.ts";
import type { InitialDatabase } from "./opening.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import { compareSchemas } from "./schema-files.ts";
import type { Survey } from "./survey.ts";
import { planSwitching } from "./switching.ts";
import { countTokens } from "./tokens.ts";

export interface Comparison {
  readonly checks: readonly AgentCheck[];
  readonly effects: Pick<
    RestorePlan,
    "digest" | "rows" | "tokens" | "changed" | "schemaFiles" | "schemaChange" | "evicted" | "leased"
  >;
}

/** Throws `agents-cannot-restore`, but only on account of agents whose stages will not decide that later. */
export async function compareWithCluster(
  restore: RestoreCluster,
  objects: ObjectStore,
  initial: InitialDatabase,
  survey: Survey,
  generation: number,
): Promise<Comparison> {
  const { database, parent } = initial;
  const { digest, tables, schema } = describeImage(database);
  const rows = Object.fromEntries(Object.entries(tables).map(([table, { rows: count }]) => [table, count ?? 0]));
  const checkAndCount = async () => {
    const checks = await checkAgents(restore, initial, survey.running);
    const decisive = checks.filter(({ agent }) => isGuardedByCheck(restore, agent));
    assertEnoughAgentsCanRestore(restore, planSwitching(restore, survey, decisive));
    // Agents compare their rows with `parent`, the checkpoint in the fleet's own store that the restore builds on.
    return { checks, changed: parent === undefined ? {} : await changedRows(restore, checks, parent.id, rows) };
  };
  const questions = [
    checkAndCount(),
    compareSchemas(database, schema.sql, survey.running),
    planEvictions(restore, survey),
    planLeases(restore, objects, initial, survey, generation),
  ] as const;
  // After an error, the caller deletes the database, which the other questions may still be reading.
  const [{ checks, changed }, schemas, evictions, leases] = await Promise.all(questions).finally(async () =>
    Promise.allSettled(questions),
  );
  const tokens = countTokens(database);
  return { checks, effects: { digest, rows, tokens, changed, ...schemas, ...evictions, ...leases } };
}
