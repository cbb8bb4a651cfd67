/**
 * Turns a validation issue into a line that tells the operator where the mistake is, such as
 * `iad.toml:12: gossip.address: must be host:port`. The configuration is validated only after the main file and the
 * optional local file have been merged, so the file and the line have to be found again.
 */
import type { z } from "zod";
import { hasPath, type Tree } from "./config-tree.ts";

export interface TomlFile {
  readonly path: string;
  readonly text: string;
  readonly tree: Tree;
}

type Issue = z.ZodError["issues"][number];

/** Matches a line such as `[gossip]`, and captures the name. */
const SECTION_HEADER = /^\s*\[\s*([^\]\s]+)\s*\]/;
/** Matches a line such as `address = …` or `"address" = …`, and captures the key without its quotes. */
const ASSIGNMENT = /^\s*(["']?)(?<key>\S.*?)\1\s*=/;

export function describeIssue(issue: Issue, main: TomlFile, local: TomlFile | undefined): string {
  const file = fileToBlame(issue, main, local);
  const line = findLine(file.text, issue.path.map(String));
  const location = line === undefined ? file.path : `${file.path}:${line}`;
  const key = issue.path.join(".") || "(top level)";
  return `${location}: ${key}: ${issue.message}`;
}

/** Returns the local file if it sets the faulty key, or if it is the only file with that key's section. */
function fileToBlame(issue: Issue, main: TomlFile, local: TomlFile | undefined): TomlFile {
  if (local === undefined) return main;
  // For an unknown key, zod's path ends at the enclosing section, so the key itself is appended.
  const faultyPath = issue.code === "unrecognized_keys" ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path;
  if (hasPath(local.tree, faultyPath)) return local;
  const section = faultyPath.slice(0, 1);
  return hasPath(local.tree, section) && !hasPath(main.tree, section) ? local : main;
}

/**
 * Returns the number of the line that sets a key, or that of its section's header if the key is missing. Only two
 * levels are searched: for `gossip.tls.ca`, it looks for `tls =` in `[gossip]`.
 */
function findLine(text: string, keys: readonly string[]): number | undefined {
  const isTopLevel = keys.length <= 1;
  const section = isTopLevel ? undefined : keys[0];
  const key = (isTopLevel ? keys[0] : keys[1]) || undefined;
  let currentSection: string | undefined;
  let sectionLine: number | undefined;
  for (const [index, line] of text.split("\n").entries()) {
    const lineNumber = index + 1;
    const header = SECTION_HEADER.exec(line)?.[1];
    if (header !== undefined) currentSection = header;
    if (currentSection !== section) continue;
    if (header !== undefined) sectionLine = lineNumber;
    if (key !== undefined && ASSIGNMENT.exec(line)?.groups?.["key"] === key) return lineNumber;
  }
  return sectionLine;
}
