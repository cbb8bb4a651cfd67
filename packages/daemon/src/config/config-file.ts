/**
 * Loads and validates a program's configuration. It has three layers, each of which overrides the one before: a TOML
 * file, its local settings (`iad.local.toml` beside `iad.toml`), and environment variables (`PATINA__GOSSIP__ADVERTISE`
 * sets `gossip.advertise`). All mistakes are reported together before anything starts, each with its file, line and
 * key.
 */
import { existsSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { readTextFile } from "@patina/system";
import { parse, TomlError } from "smol-toml";
import type { z } from "zod";
import { describeIssue, type TomlFile } from "./config-problems.ts";
import { merged, setAtPath, type Tree } from "./config-tree.ts";

const ENV_PREFIX = "PATINA__";

interface EnvOverride {
  /** For example `["gossip", "advertise"]`. */
  readonly keys: readonly string[];
  readonly text: string;
}

/** Returns the path of the local settings file, which `patina join` never replaces. */
export function localConfigOf(path: string): string {
  return `${path.replace(/\.toml$/, "")}.local.toml`;
}

/** Throws `config-invalid`. */
export function loadConfig<T>(
  path: string,
  env: Readonly<Record<string, string | undefined>>,
  schema: z.ZodType<T>,
): T {
  const main = readToml(path);
  const local = existsSync(localConfigOf(path)) ? readToml(localConfigOf(path)) : undefined;
  const tree = merged(main.tree, local?.tree ?? {});
  const checked = validateWithOverrides(tree, envOverrides(env), schema);
  if (checked.success) return checked.data;
  const problems = checked.error.issues.map((issue) => describeIssue(issue, main, local));
  throw new AppError("config-invalid", problems.join("\n"), {
    hint: "Correct the keys named above; infra/config has a commented example of each file.",
    details: { file: path, keys: checked.error.issues.map((issue) => issue.path.join(".")) },
  });
}

function readToml(path: string): TomlFile {
  const text = readTextFile(path, {
    code: "config-invalid",
    hint: "Pass an existing file with --config.",
    comments: "toml",
  });
  return { path, text, tree: parseToml(path, text) };
}

function parseToml(path: string, text: string): Tree {
  try {
    return parse(text);
  } catch (cause) {
    const where = cause instanceof TomlError ? `:${cause.line}:${cause.column}` : "";
    // Only the first line is kept. The other lines quote the file, and each would be counted as a separate problem.
    const [reason] = messageOf(cause).split("\n");
    throw new AppError("config-invalid", `${path}${where}: ${reason}`, {
      cause,
      hint: 'Correct it there. The file is TOML: text needs "straight quotes", and a key may be set only once.',
    });
  }
}

function envOverrides(env: Readonly<Record<string, string | undefined>>): EnvOverride[] {
  const overrides: EnvOverride[] = [];
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith(ENV_PREFIX) || text === undefined) continue;
    overrides.push({ keys: name.slice(ENV_PREFIX.length).toLowerCase().split("__"), text });
  }
  return overrides;
}

/**
 * Writes the overrides into `tree`, and validates it. Environment variables have no quotes, so `PATINA__WORKER=17` is
 * first read as a number. If the schema expects text there, a second attempt uses the text "17".
 */
function validateWithOverrides<T>(tree: Tree, overrides: readonly EnvOverride[], schema: z.ZodType<T>) {
  for (const { keys, text } of overrides) setAtPath(tree, keys, parseScalar(text));
  const firstAttempt = schema.safeParse(tree);
  if (firstAttempt.success) return firstAttempt;

  const meantAsText = firstAttempt.error.issues
    .filter((issue) => issue.code === "invalid_type" && issue.expected === "string")
    .flatMap((issue) => overrides.filter(({ keys }) => keys.join(".") === issue.path.join(".")));
  if (meantAsText.length === 0) return firstAttempt;
  for (const { keys, text } of meantAsText) setAtPath(tree, keys, text);
  return schema.safeParse(tree);
}

/** Parses numbers, booleans and lists as TOML does; anything else is text. */
function parseScalar(value: string): unknown {
  try {
    return parse(`value = ${value}`)["value"];
  } catch {
    return value;
  }
}
