/**
 * An app is _local_ if an operator has declared that its regions cannot replace each other, as with a database that
 * holds separate data in each. A lookup of a local app gets endpoints only from the caller's region.
 *
 * The operator declares apps by name, such as `db`, or by a pattern in which `*` stands for any text, such as `*-db`.
 * Case is ignored, because DNS and the Consul API would otherwise find another region's `DB` under the name `db`.
 */
import { APP_CHARS_MAX } from "@patina/base";

/** The most patterns that a request may leave in a cluster's record. */
export const LOCAL_PATTERNS_MAX = 256;
/** Commas and spaces are rejected, so that a list in one argument is not taken for a name that no app has. */
export const LOCAL_PATTERN = /^[^\s,\p{Cc}]{1,255}$/u;

/** The entry in `missing` with which a router, which is in no region, declines a lookup of a local app. */
export const CALLER_UNKNOWN = {
  region: "(the caller's)",
  reason: "the app is local, and this router does not know the caller's region: name a region, or ask a worker",
};

/** Trying a hundred wildcards would slow a lookup by a tenth, so the results for this many names are remembered. */
const REMEMBERED_MAX = 20_000;

export class LocalApps {
  /** In lower case, and sorted, so that two clusters' lists can be compared. */
  readonly patterns: readonly string[];
  readonly #names: ReadonlySet<string>;
  /** For each pattern with a `*`, the texts around the asterisks. */
  readonly #wildcards: readonly (readonly string[])[];
  readonly #remembered = new Map<string, boolean>();

  constructor(patterns: Iterable<string> = []) {
    this.patterns = [...new Set([...patterns].map((it) => it.toLowerCase()))].sort();
    this.#names = new Set(this.patterns);
    this.#wildcards = this.patterns.filter((it) => it.includes("*")).map((it) => it.split("*"));
  }

  has(app: string): boolean {
    if (this.patterns.length === 0) return false;
    const remembered = this.#remembered.get(app);
    if (remembered !== undefined) return remembered;
    const name = app.toLowerCase();
    const isLocal = this.#names.has(name) || this.#wildcards.some((texts) => matches(name, texts));
    if (this.#remembered.size >= REMEMBERED_MAX) this.#remembered.clear();
    if (app.length <= APP_CHARS_MAX) this.#remembered.set(app, isLocal);
    return isLocal;
  }
}

/** This avoids a regular expression, which could backtrack for a long time on a pattern with many asterisks. */
function matches(name: string, texts: readonly string[]): boolean {
  const [first = "", last = ""] = [texts[0], texts.at(-1)];
  if (!name.startsWith(first) || !name.endsWith(last)) return false;
  let matchedUpTo = first.length;
  for (const text of texts.slice(1, -1)) {
    const at = name.indexOf(text, matchedUpTo);
    if (at === -1) return false;
    matchedUpTo = at + text.length;
  }
  return matchedUpTo <= name.length - last.length;
}
