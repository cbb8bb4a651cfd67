/**
 * Writes the messages that `patina status` shows if an agent's SQL schema files differ from the schema that its
 * database really uses. Each message includes the commands that resolve the difference.
 *
 * At first, each agent adopts its own files at startup, or Patina's built-in schema if it has none. Once an operator
 * has run `patina schema apply`, the whole cluster uses the applied schema instead. A column that is then added only to
 * a file, for example, has no effect, and the operator needs to be told so.
 */
import { remedyIn, shellWord, abbreviatedList } from "@patina/health";
import { compareFiles, differenceText, parseSchema, tokenize } from "@patina/database";
import type { FilesNow } from "./schema-files.ts";

const TABLES_NAMED_MAX = 8;
/**
 * The most names that the suggested command passes to `--ignore`. With more, the flag is omitted, and the command's own
 * error lists the names.
 */
const IGNORED_MAX = 16;

export interface SchemaInUse {
  readonly cluster: string;
  readonly sql: string;
  /** The version of the cluster's schema. Undefined until `patina schema apply` has been run. */
  readonly version: number | undefined;
  /** Set if the agent could not adopt its files at startup, because the existing rows did not allow that. */
  readonly refused: { readonly sql: string; readonly reason: string } | undefined;
  /** The tables for which other agents have sent rows or columns that this schema does not define. */
  readonly unplaced: readonly string[];
}

export interface FileFaults {
  /** The text of the warning `schema-file`. */
  readonly differs?: string;
  /** The text of the problem `conflicting-schema`. `differs` is then set too, because alerts select on the warning. */
  readonly conflicts?: string;
}

/** Returns the findings, or an empty object if there is nothing to report. `sql` is undefined for unreadable files. */
export function fileFaults({ paths, sql, error }: FilesNow, inUse: SchemaInUse): FileFaults {
  const { cluster, version, refused } = inUse;
  const isBuiltIn = paths.length === 0;
  const hasAppliedSchema = version !== undefined;
  // A host without schema files is expected to follow the schema that was applied to its cluster.
  if (isBuiltIn && hasAppliedSchema) return {};
  const filesLabel = isBuiltIn ? "Patina's built-in schema" : `the schema in ${paths.join(", ")}`;
  if (sql === undefined) {
    return {
      differs: `${filesLabel} cannot be read, so this agent uses the schema of its database: ${error ?? ""}. Correct the files, since a new host cannot start with them`,
    };
  }
  const areFilesInUse = sql === inUse.sql || normalise(sql) === normalise(inUse.sql);
  if (areFilesInUse) return dataOutsideSchemaFault(inUse);

  const difference = compareFiles(parseSchema(inUse.sql), parseSchema(sql));
  const inUseLabel = hasAppliedSchema ? `version ${version} of the cluster's schema` : "this agent's database";
  const notInUseText = `${filesLabel} is not in use, since it differs from ${inUseLabel}`;
  const details = differenceText(difference);
  const cause = details === "" ? notInUseText : `${notInUseText}: its files ${details}`;
  const keepAdvice = howToKeepSchemaInUse(cluster, paths);

  // Applying the files is not suggested if they conflict with the schema in use, or with the existing rows.
  if (difference.conflicts.length > 0) return { differs: notInUseText, conflicts: `${cause}. ${keepAdvice}` };
  if (!hasAppliedSchema && refused?.sql === sql) {
    return { differs: notInUseText, conflicts: `${cause}, but ${refused.reason}. ${keepAdvice}` };
  }
  if (isBuiltIn) return { differs: `${cause}. ${keepAdvice}` };
  return { differs: `${cause}. ${keepAdvice}. ${howToApplyFiles(cluster, paths, difference.lacks)}` };
}

function howToKeepSchemaInUse(cluster: string, paths: readonly string[]): string {
  // `remedyIn` replaces `CLUSTER` with the flag that selects the cluster, such as `--region iad`.
  const show = remedyIn(cluster, "patina schema show CLUSTER --sql");
  if (paths.length > 0) return `To keep the schema in use, replace the files with the output of \`${show}\``;
  const apply = applyCommand(cluster, "schema.sql");
  return `To keep the schema in use for the whole cluster, run \`${show} > schema.sql && ${apply}\``;
}

/** `missingNames` are the parts of the schema in use that the files do not define. */
function howToApplyFiles(cluster: string, paths: readonly string[], missingNames: readonly string[]): string {
  const areIncomplete = missingNames.length > 0;
  const args = [...paths];
  if (areIncomplete && missingNames.length <= IGNORED_MAX) args.push("--ignore", missingNames.join(","));
  const command = applyCommand(cluster, args.map(shellWord).join(" "));
  const hiding = areIncomplete ? " and hide what they lack" : "";
  return `To use the files everywhere${hiding}, run \`${command}\``;
}

function applyCommand(cluster: string, args: string): string {
  return remedyIn(cluster, `patina schema apply CLUSTER ${args}`);
}

/**
 * Reports replicated data that this agent's schema lacks. A host that has copied its data from a peer has never seen
 * the peer's schema files, so only the data can reveal that its own files are incomplete.
 */
function dataOutsideSchemaFault({ cluster, version, unplaced }: SchemaInUse): FileFaults {
  if (version !== undefined || unplaced.length === 0) return {};
  const tables = abbreviatedList(unplaced.slice(0, TABLES_NAMED_MAX), unplaced.length);
  const command = applyCommand(cluster, "FILE");
  return {
    differs: `other agents have written rows or columns of ${tables} that this agent's schema lacks. It keeps them, but cannot show them. Give this host their schema files and restart its agent, or apply those files with \`${command}\``,
  };
}

/**
 * Returns the same text for schemas that differ only in layout, the order of statements, or comments other than
 * annotations.
 */
function normalise(sql: string): string {
  // Statements are separated by NUL, so that a semicolon inside a string does not split one.
  const words = tokenize(sql).map(({ text, kind, value }) => {
    if (text === ";") return "\0";
    return kind === "word" ? ` ${value}` : ` ${text}`;
  });
  const statements = words.join("").split("\0");
  // An annotation is a comment line of the form `-- @name column`.
  const annotations = [...sql.matchAll(/^[ \t]*--\s*(@\w+)\s+(\S+)/gm)].map(([, name, column]) => `${name} ${column}`);
  return [...statements, ...annotations].sort().join("");
}
