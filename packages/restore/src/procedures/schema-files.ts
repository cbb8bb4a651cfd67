/**
 * Compares each running agent's schema files with the schema in the checkpoint that is about to be restored. An old
 * checkpoint may predate a schema change, for example. The resulting notes appear in the restore's plan, so that the
 * operator knows beforehand which schema the agents will use, and whether `patina status` will complain.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { compareFiles, differenceText, hasAppliedSchema, parseSchema, type Schema, trySchema } from "@patina/database";
import { mapLimited } from "@patina/operator";
import type { SchemaNote } from "./request.js";
import { type RunningAgent, namesOf } from "./running-agents.js";

type Verdict = Omit<SchemaNote, "agents">;

interface Restored {
  /** The path of the checkpoint's database file. */
  readonly database: string;
  readonly schema: Schema;
  /**
   * True if the schema was set with `patina schema apply`, in which case it takes precedence over the agents' files.
   */
  readonly isApplied: boolean;
}

/**
 * Returns one note for each distinct difference, naming the agents that have it. If an agent cannot be compared, that
 * is only a warning.
 */
export async function schemaNotes(
  database: string,
  sql: string,
  running: readonly RunningAgent[],
): Promise<SchemaNote[]> {
  const restored = { database, schema: parseSchema(sql), isApplied: hasAppliedSchema(database) };
  const verdictCache = new Map<string, Verdict | undefined>();
  const judge = (answer: Answer<typeof API.getSchema>): Verdict | undefined => {
    // Agents with the same files share one comparison. An old agent reports no files, so its schema's hash is used.
    const key = JSON.stringify(answer.files ?? answer.hash);
    if (!verdictCache.has(key)) verdictCache.set(key, verdictOf(answer, restored));
    return verdictCache.get(key);
  };
  const verdicts = await mapLimited(running, async ({ api }) =>
    new PatinaClient(api)
      .call(API.getSchema)
      .then(judge)
      .catch((thrown: unknown) => warning(`cannot compare the schema files: ${asAppError(thrown).message}`)),
  );
  return groupByVerdict(running, verdicts);
}

/** `running` and `verdicts` are in the same order. */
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
function verdictOf({ sql: inUse, files }: Answer<typeof API.getSchema>, restored: Restored): Verdict | undefined {
  const { schema, isApplied, database: databasePath } = restored;

  // There is nothing to compare if the agent is too old to report its files, or cannot read them.
  if (files === undefined) return isApplied ? undefined : verdictForOldAgent(schema, parseSchema(inUse));
  // An agent without configured paths uses the built-in files, which an applied schema is expected to differ from.
  if (files.paths.length === 0 && isApplied) return undefined;
  if (files.sql === undefined) return warning(`the schema files cannot be read: ${files.error ?? ""}`);

  const difference = compareFiles(schema, parseSchema(files.sql));
  const details = differenceText(difference);
  if (details === "") return undefined;
  const cause = `the ${files.paths.length === 0 ? "built-in " : ""}schema files ${details}`;

  // The files differ. They replace the restored schema only if they pass three tests.
  // 1. They do not contradict its definitions.
  if (difference.conflicts.length > 0) return problem(cause);
  // 2. No applied schema takes precedence, and they keep every table and column (`fits`).
  if (isApplied || !difference.fits) return warning(cause);
  // 3. The restored rows satisfy their constraints.
  const refusal = trySchema(databasePath, files.sql);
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

/** Agents of 0.4.0 do not report their schema files, so the schema that they are using is compared instead. */
function verdictForOldAgent(restored: Schema, inUse: Schema): Verdict | undefined {
  const difference = compareFiles(restored, inUse);
  if (difference.fits) return undefined;
  const details = differenceText({ ...difference, adds: [] });
  return {
    severity: "problem",
    text: `agents of 0.4.0 or earlier will NOT START if their schema files ${details}, as their present schema suggests. Upgrade them first`,
  };
}
