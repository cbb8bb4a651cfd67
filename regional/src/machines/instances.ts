/**
 * Lists an app's machines in pages. Started ones come first, so that a thousand destroyed machines never hide the one that serves. A page
 * says how many machines it left out.
 */
import { AppError, type SqlValue, valueToJson } from "@patina/base";
import { decodeKey, encodeKey, quoteName, type SqliteStore } from "@patina/store";

export type Instance = Readonly<Record<string, unknown>>;

export interface InstancePage {
  readonly machines: readonly Instance[];
  /** Machines after this page. */
  readonly leftOut: number;
  /** Where the next page begins; undefined after the last one. */
  readonly next: string | undefined;
}

/** By this column, and this value, a machine counts as started. A table without the column has one group. */
const STATE = "state";
const STARTED = "started";
/** With a bare parameter as its limit, SQLite compiles a statement again for every run. */
const LIMIT = "LIMIT ? + 0";

/** Rows of one table that are listed together, in the order of their keys. */
interface Group {
  readonly table: string;
  readonly columns: readonly string[];
  readonly key: readonly string[];
  readonly where: string;
}

/** Where a page begins: in this group, after the row with this key; an empty key stands for the group's first row. */
interface Place {
  readonly group: number;
  readonly key: readonly SqlValue[];
}

export function listInstances(store: SqliteStore, app: string, limit: number, after?: string): InstancePage {
  const groups = groupsOf(store);
  let place: Place = after === undefined ? { group: 0, key: [] } : placeIn(after, groups.length);
  const machines: Instance[] = [];
  for (const [index, group] of groups.entries()) {
    if (index < place.group || machines.length >= limit) continue;
    const { rows, lastKey } = read(store, group, app, { from: place.key, limit: limit - machines.length });
    machines.push(...rows);
    place = lastKey === undefined ? { group: index + 1, key: [] } : { group: index, key: lastKey };
  }
  const leftOut = machines.length < limit ? 0 : countFrom(store, groups, app, place);
  return { machines, leftOut, next: leftOut === 0 ? undefined : tokenOf(place) };
}

/** The started machines of all tables, then the others. */
function groupsOf(store: SqliteStore): Group[] {
  const tables = store.apps
    .machineTables()
    .map((table) => ({ table, columns: store.columns(table), key: store.apps.key(table) }));
  const withState = tables.filter(({ columns }) => columns.includes(STATE));
  return [
    ...withState.map((table) => ({ ...table, where: `${STATE} IS '${STARTED}'` })),
    ...tables.filter((table) => !withState.includes(table)).map((table) => ({ ...table, where: "TRUE" })),
    ...withState.map((table) => ({ ...table, where: `${STATE} IS NOT '${STARTED}'` })),
  ];
}

/** `lastKey` is undefined if no further row follows. Sorting is needed only if one does, and most apps fit into a page. */
function read(
  store: SqliteStore,
  group: Group,
  app: string,
  { from, limit }: { readonly from: readonly SqlValue[]; readonly limit: number },
): { readonly rows: Instance[]; readonly lastKey: readonly SqlValue[] | undefined } {
  const { sql, params } = condition(store, group, app, from);
  const { key, columns } = group;
  const toObject = (row: readonly SqlValue[]): Instance =>
    Object.fromEntries(columns.map((name, i) => [name, valueToJson(row[i] ?? null)]));
  const some = store.read(`SELECT * ${sql} ${LIMIT}`, [...params, BigInt(limit + 1)]);
  if (some.length <= limit) return { rows: some.map(toObject), lastKey: undefined };
  const order = key.map(quoteName).join(", ");
  const found = store.read(`SELECT * ${sql} ORDER BY ${order} ${LIMIT}`, [...params, BigInt(limit)]);
  const last = found.at(-1) ?? [];
  return { rows: found.map(toObject), lastKey: key.map((name) => last[columns.indexOf(name)] ?? null) };
}

function countFrom(store: SqliteStore, groups: readonly Group[], app: string, place: Place): number {
  return groups.reduce((count, group, index) => {
    if (index < place.group) return count;
    const { sql, params } = condition(store, group, app, index === place.group ? place.key : []);
    return count + Number(store.read(`SELECT count(*) ${sql}`, params)[0]?.[0] ?? 0);
  }, 0);
}

function condition(
  store: SqliteStore,
  { table, key, where }: Group,
  app: string,
  from: readonly SqlValue[],
): { readonly sql: string; readonly params: SqlValue[] } {
  const after =
    from.length === 0 ? "" : ` AND (${key.map(quoteName).join(", ")}) > (${from.map(() => "?").join(", ")})`;
  const column = quoteName(store.apps.column(table) ?? "app");
  return { sql: `FROM ${quoteName(table)} WHERE ${column} = ? AND ${where}${after}`, params: [app, ...from] };
}

function tokenOf({ group, key }: Place): string {
  return Buffer.from(encodeKey([BigInt(group), ...key])).toString("base64url");
}

/** Throws `bad-request` for a text that is no token. */
function placeIn(token: string, groups: number): Place {
  try {
    const bytes = Buffer.from(token, "base64url");
    const [group, ...key] = decodeKey(bytes, bytes.length);
    if (typeof group === "bigint" && group >= 0n && group < BigInt(groups)) return { group: Number(group), key };
  } catch {
    // Reported below.
  }
  throw new AppError("bad-request", "after= is no token of an earlier page", {
    hint: "Write ?after= with `next` of the last page.",
  });
}
