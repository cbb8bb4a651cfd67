/** Finds apps for callers that ignore case, and the names above apps with dots. Most apps have neither, and take no memory here. */
import { APP_CHARS_MAX } from "@patina/base";
import { NameTable } from "./names/name-table.js";
import { emptyBytes } from "./names/page.js";

/** What else a name in lower case stands for. */
export interface Spellings {
  /** Apps with capitals that have this name apart from their case. */
  readonly others?: readonly string[];
  /** An app's name ends with a dot and this name. */
  readonly isAbove?: true;
}

/** Apps that differ only in case. Callers that ignore case find no further ones. */
const SPELLINGS_MAX = 64;
const NOTHING = emptyBytes();

/** Each table has a key for each pair of a name in lower case and an app. */
export class AppNames {
  readonly #capitalized = new NameTable();
  readonly #appsBelow = new NameTable();

  set(app: string, isThere: boolean): void {
    if (app.length > APP_CHARS_MAX) return; // No caller can ask for it.
    const lower = app.toLowerCase();
    const value = isThere ? NOTHING : undefined;
    for (const name of namesAbove(lower)) this.#appsBelow.set(keyOf(name) + app, value);
    if (lower !== app) this.#capitalized.set(keyOf(lower) + app, value);
  }

  /** Undefined if the name stands for nothing else. */
  spellingsOf(lower: string): Spellings | undefined {
    const others = appsOf(this.#capitalized, lower, SPELLINGS_MAX);
    const isAbove = appsOf(this.#appsBelow, lower, 1).length > 0;
    if (others.length === 0 && !isAbove) return undefined;
    return { ...(others.length === 0 ? {} : { others }), ...(isAbove ? { isAbove } : {}) };
  }
}

/** In quotes, no name is the start of another one. */
function keyOf(lower: string): string {
  return JSON.stringify(lower);
}

function appsOf(table: NameTable, lower: string, count: number): string[] {
  if (table.size === 0) return [];
  const start = keyOf(lower);
  if (table.names(start, 1)[0]?.startsWith(start) !== true) return [];
  return table.names(start, count).flatMap((key) => (key.startsWith(start) ? key.slice(start.length) : []));
}

/** The other names whose spellings depend on this app. */
export function relatedNames(app: string): string[] {
  const lower = app.toLowerCase();
  return lower === app ? namesAbove(lower) : [lower, ...namesAbove(lower)];
}

function namesAbove(lower: string): string[] {
  return lower.includes(".") ? [...lower.matchAll(/\./g)].map(({ index }) => lower.slice(index + 1)) : [];
}

/** The app for a caller that ignores case: the exact name, or else that in lower case, or else the first with capitals. */
export function appNamed(name: string, hasLower: boolean, { others = [] }: Spellings = {}): string {
  if (others.includes(name)) return name;
  return (hasLower ? undefined : others[0]) ?? name.toLowerCase();
}

/** The spellings of two sets of apps. */
export function joinSpellings(a: Spellings | undefined, b: Spellings | undefined): Spellings | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  const others = [...new Set([...(a.others ?? []), ...(b.others ?? [])])].sort();
  return { ...a, ...b, ...(others.length === 0 ? {} : { others }) };
}
