/**
 * Compares each running agent's schema and schema files with the checkpoint that is about to be restored. An old
 * checkpoint may predate a schema change, for example. The resulting notes appear in the restore's plan, so that the
 * operator knows beforehand which schema the agents will use, and whether `patina status` will complain.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import {
  compareFiles,
  differenceText,
  hasAppliedSchema,
  parseSchema,
  type Schema,
  whyRowsViolateSchema,
} from "@patina/database";
import { mapLimited } from "@patina/operator";
import type { RestorePlan, SchemaNote } from "./request.ts";
import { type RunningAgent, namesOf } from "./running-agents.ts";

type Verdict = Omit<SchemaNote, "agents">;

interface Restored {
  /** The path of the checkpoint's database file. */
  readonly database: string;
  readonly schema: Schema;
  /** True if the schema was set with `patina schema apply`. Such a schema overrides the agents' files. */
  readonly isApplied: boolean;
}

/** What the restore means for one agent. */
interface Effect {
  readonly verdict: Verdict | undefined;
  /** How the agent's next schema differs from its current one. Absent if the agent cannot be asked. */
  readonly change?: ReturnType<typeof compareFiles>;
}

/**
 * Returns the plan's fields about schemas. `database` is the path of the restored database, and `sql` is its schema. An
 * agent that cannot be asked gets a warning.
 */
export async function compareSchemas(
  database: string,
  sql: string,
  running: readonly RunningAgent[],
): Promise<Pick<RestorePlan, "schemaFiles" | "schemaChange">> {
  const restored = { database, schema: parseSchema(sql), isApplied: hasAppliedSchema(database) };
  const cache = new Map<string, Effect>();
  const judge = (answer: Answer<typeof API.getSchema>): Effect => {
    // Agents with the same schema and files share one comparison.
    const key = JSON.stringify([answer.sql, answer.files]);
    const effect = cache.get(key) ?? effectOn(answer, restored);
    cache.set(key, effect);
    return effect;
  };
  const effects = await mapLimited(running, async ({ api }) =>
    new PatinaClient(api)
      .call(API.getSchema)
      .then(judge)
      .catch((thrown: unknown): Effect => ({
        verdict: warning(`cannot compare the schema files: ${asAppError(thrown).message}`),
      })),
  );
  const schemaFiles = groupByVerdict(
    running,
    effects.map(({ verdict }) => verdict),
  );
  const atAnyAgent = (kind: "lacks" | "conflicts" | "adds"): string[] => [
    ...new Set(effects.flatMap(({ change }) => change?.[kind] ?? [])),
  ];
  const schemaChange = { removes: atAnyAgent("lacks"), redefines: atAnyAgent("conflicts"), adds: atAnyAgent("adds") };
  return {
    ...(schemaFiles.length > 0 && { schemaFiles }),
    ...(Object.values(schemaChange).flat().length > 0 && { schemaChange }),
  };
}

function effectOn(answer: Answer<typeof API.getSchema>, restored: Restored): Effect {
  const verdict = verdictOf(answer, restored);
  // A mere note means that the agent's files replace the restored schema, so their tables and columns do not disappear.
  const adoptedSql = verdict?.severity === "note" ? answer.files.sql : undefined;
  const next = adoptedSql === undefined ? restored.schema : parseSchema(adoptedSql);
  return { verdict, change: compareFiles(parseSchema(answer.sql), next) };
}

/** Combines the agents that have equal verdicts into one note. `verdicts[i]` belongs to `running[i]`. */
function groupByVerdict(running: readonly RunningAgent[], verdicts: readonly (Verdict | undefined)[]): SchemaNote[] {
  const groups = new Map<string, { verdict: Verdict; agents: RunningAgent[] }>();
  for (const [i, agent] of running.entries()) {
    const verdict = verdicts[i];
    if (verdict === undefined) continue;
    const key = JSON.stringify(verdict);
    const group = groups.get(key) ?? { verdict, agents: [] };
    group.agents.push(agent);
    groups.set(key, group);
  }
  return [...groups.values()].map(({ verdict, agents }) => ({ agents: namesOf(agents), ...verdict }));
}

/** Compares one agent's schema files with the restored schema. Returns undefined if there is nothing to report. */
function verdictOf({ files }: Answer<typeof API.getSchema>, restored: Restored): Verdict | undefined {
  const { schema, isApplied, database: databasePath } = restored;

  // An agent with no configured paths uses the built-in files. It is normal for an applied schema to differ from those.
  if (files.paths.length === 0 && isApplied) return undefined;
  if (files.sql === undefined) return warning(`the schema files cannot be read: ${files.error ?? ""}`);

  const difference = compareFiles(schema, parseSchema(files.sql));
  const details = differenceText(difference);
  if (details === "") return undefined;
  const cause = `the ${files.paths.length === 0 ? "built-in " : ""}schema files ${details}`;

  // The files differ from the restored schema. The agent uses the files only if three conditions hold.
  // 1. No definition in the files conflicts with the restored schema.
  if (difference.conflicts.length > 0) return problem(cause);
  // 2. No applied schema overrides the files, and the files have every restored table and column (`fits`).
  if (isApplied || !difference.fits) return warning(cause);
  // 3. The restored rows satisfy the files' constraints.
  const refusal = whyRowsViolateSchema(databasePath, files.sql);
  if (refusal !== undefined) return problem(`${cause}, but ${refusal}`);
  return { severity: "note", text: `${cause}. The files replace the restored schema there, and no row is lost` };
}

function warning(cause: string): Verdict {
  return { severity: "warning", text: `${cause}. The restored schema is used, and \`patina status\` will warn` };
}

function problem(cause: string): Verdict {
  const text = `${cause}. The restored schema is used, and \`patina status\` will fail until the files match it`;
  return { severity: "problem", text };
}
