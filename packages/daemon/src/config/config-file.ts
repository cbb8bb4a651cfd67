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

const ENV_PREFIX = "PATINA__";

type Tree = { [key: string]: unknown };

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
  const overrides = Object.entries(env).flatMap(([name, value]) => {
    return name.startsWith(ENV_PREFIX) && value !== undefined ? [{ keys: keysOf(name), text: value }] : [];
  });
  for (const { keys, text: value } of overrides) set(tree, keys, parseScalar(value));
  let checked = schema.safeParse(tree);
  if (checked.success) return checked.data;
  // Environment variables have no quotes, so a value that looks like a number may be meant as text.
  const textOverrides = checked.error.issues.flatMap((issue) => {
    const isForText = issue.code === "invalid_type" && issue.expected === "string";
    return isForText ? overrides.filter(({ keys }) => keys.join(".") === issue.path.join(".")) : [];
  });
  for (const { keys, text: value } of textOverrides) set(tree, keys, value);
  if (textOverrides.length > 0) checked = schema.safeParse(tree);
  if (checked.success) return checked.data;
  const problems = checked.error.issues.map((issue) => {
    const { path: keys, message } = issue;
    // For an unknown key, zod's path ends at the enclosing section, so the key itself is appended.
    const faultyPath = issue.code === "unrecognized_keys" ? [...keys, ...issue.keys.slice(0, 1)] : keys;
    // Name the local file if it sets the faulty key, or if it is the only file with that key's section.
    const isLocalSection = !has(main.tree, faultyPath.slice(0, 1)) && has(local?.tree, faultyPath.slice(0, 1));
    const file = local !== undefined && (has(local.tree, faultyPath) || isLocalSection) ? local : main;
    const line = lineOf(file.text, keys.map(String));
    return `${file.path}${line === undefined ? "" : `:${line}`}: ${keys.join(".") || "(top level)"}: ${message}`;
  });
  throw new AppError("config-invalid", problems.join("\n"), {
    hint: "Correct the keys named above; infra/config has a commented example of each file.",
    details: { file: path, keys: checked.error.issues.map((issue) => issue.path.join(".")) },
  });
}

function readToml(path: string): { readonly path: string; readonly text: string; readonly tree: Tree } {
  const text = readTextFile(path, {
    code: "config-invalid",
    hint: "Pass an existing file with --config.",
    comments: "toml",
  });
  return { path, text, tree: parseToml(path, text) };
}

/** Sections are merged key by key. A list is replaced as a whole. */
function merged(below: Tree, above: Tree): Tree {
  const entries = Object.entries(above).map(([key, value]): [string, unknown] => {
    const before = below[key];
    return [key, isTree(before) && isTree(value) ? merged(before, value) : value];
  });
  return { ...below, ...Object.fromEntries(entries) };
}

/** Whether the tree has a value at this path of keys. A path that leads into a list only needs the list to exist. */
function has(tree: unknown, [key, ...rest]: readonly PropertyKey[]): boolean {
  if (key === undefined || !isTree(tree)) return tree !== undefined;
  return has(tree[String(key)], rest);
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

function keysOf(name: string): string[] {
  return name.slice(ENV_PREFIX.length).toLowerCase().split("__");
}

/**
 * Sets the value at a path of keys, and creates the sections on the way. A plain value on that path is replaced by a
 * section.
 */
function set(tree: Tree, keys: readonly string[], value: unknown): void {
  let section = tree;
  for (const key of keys.slice(0, -1)) {
    const below = section[key];
    section = isTree(below) ? below : (section[key] = {});
  }
  const last = keys.at(-1) ?? "";
  section[last] = value;
}

function isTree(value: unknown): value is Tree {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Parses numbers, booleans and lists as TOML does; anything else is text. */
function parseScalar(value: string): unknown {
  try {
    return parse(`value = ${value}`)["value"];
  } catch {
    return value;
  }
}

/** Returns the number of the line that sets a key, or that of its section's header if the key is missing. */
function lineOf(text: string, keys: readonly string[]): number | undefined {
  // Only two levels are searched: a path of one part is a top-level key, and a longer path starts with section and key.
  const key = keys.find((part, i) => i === Math.min(1, keys.length - 1) && part !== "");
  const section = keys.length > 1 ? keys[0] : undefined;
  let currentSection: string | undefined;
  let sectionLine: number | undefined;
  for (const [i, line] of text.split("\n").entries()) {
    const header = /^\s*\[\s*([^\]\s]+)\s*\]/.exec(line)?.[1];
    if (header !== undefined) currentSection = header;
    if (header !== undefined && header === section) sectionLine = i + 1;
    if (currentSection === section && new RegExp(`^\\s*${key}\\s*=`).test(line)) return i + 1;
  }
  return sectionLine;
}
