/**
 * Indexes app names for case-insensitive lookups, such as DNS queries. It finds the app `Shop` under the name `shop`.
 * It also knows that `shop` is a parent name of the app `api.shop`, so that DNS does not deny that the parent exists.
 * Most app names have neither capitals nor dots, and take no memory here.
 */
import { APP_CHARS_MAX } from "@patina/base";
import { NameTable } from "./names/name-table.ts";
import { emptyBytes } from "./names/page.ts";

/** What a lower-case name can refer to, apart from the app with exactly that name. */
export interface Spellings {
  /** The apps that spell the name with capitals, such as `Shop` and `SHOP` for `shop`. */
  readonly others?: readonly string[];
  /** Set if the name is a parent name, as `shop` is for the app `api.shop`. */
  readonly isAbove?: true;
}

/** The most apps that a case-insensitive lookup finds for one name. */
const SPELLINGS_MAX = 64;
const NOTHING = emptyBytes();

/**
 * Both tables are sorted sets of keys. A key is a quoted lower-case name followed by an app, so a prefix search finds
 * all apps for that name.
 */
export class AppNames {
  /** Has the key `"shop"Shop` for the app `Shop`. */
  readonly #capitalized = new NameTable();
  /** Has the key `"shop"api.shop` for the app `api.shop`. */
  readonly #byParentName = new NameTable();

  set(app: string, appExists: boolean): void {
    if (app.length > APP_CHARS_MAX) return; // Lookups cannot ask for such a long name.
    const lower = app.toLowerCase();
    // An empty value adds the key to a table, and undefined removes it.
    const value = appExists ? NOTHING : undefined;
    for (const name of parentNames(lower)) this.#byParentName.set(keyPrefix(name) + app, value);
    if (lower !== app) this.#capitalized.set(keyPrefix(lower) + app, value);
  }

  /** Looks up a lower-case name. Returns undefined if the name has no other spelling and is not a parent name. */
  spellingsOf(lower: string): Spellings | undefined {
    const others = appsOf(this.#capitalized, lower, SPELLINGS_MAX);
    const isAbove = appsOf(this.#byParentName, lower, 1).length > 0;
    if (others.length === 0 && !isAbove) return undefined;
    return { ...(others.length === 0 ? {} : { others }), ...(isAbove ? { isAbove } : {}) };
  }
}

/** Quotes the name, so that a prefix search for `web` does not match the keys of `web2`. */
function keyPrefix(lower: string): string {
  return JSON.stringify(lower);
}

function appsOf(table: NameTable, lower: string, count: number): string[] {
  if (table.size === 0) return [];
  const start = keyPrefix(lower);
  // `names` returns keys in order, beginning at `start`. Most names have no entry, so test one key before reading more.
  if (table.names(start, 1)[0]?.startsWith(start) !== true) return [];
  return table.names(start, count).flatMap((key) => (key.startsWith(start) ? key.slice(start.length) : []));
}

/** Returns the names whose `Spellings` depend on this app. For `Api.shop`, these are `api.shop` and `shop`. */
export function relatedNames(app: string): string[] {
  const lower = app.toLowerCase();
  return lower === app ? parentNames(lower) : [lower, ...parentNames(lower)];
}

/** For `a.b.c`, returns `b.c` and `c`. */
function parentNames(lower: string): string[] {
  return lower.includes(".") ? [...lower.matchAll(/\./g)].map(({ index }) => lower.slice(index + 1)) : [];
}

/**
 * Chooses the app for a case-insensitive lookup. For `SHOP`, it prefers the app `SHOP`, then `shop`, and then the first
 * other spelling, such as `Shop`. If none exists, it returns `shop`.
 */
export function appNamed(name: string, lowerCaseAppExists: boolean, { others = [] }: Spellings = {}): string {
  if (others.includes(name)) return name;
  return (lowerCaseAppExists ? undefined : others[0]) ?? name.toLowerCase();
}

/** Combines what two sources know about the same name. */
export function joinSpellings(a: Spellings | undefined, b: Spellings | undefined): Spellings | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  const others = [...new Set([...(a.others ?? []), ...(b.others ?? [])])].sort();
  return { ...a, ...b, ...(others.length === 0 ? {} : { others }) };
}
