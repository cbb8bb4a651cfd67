/**
 * Computes and applies the difference between two states of an app. Links send these patches instead of whole states,
 * and workers save them in `followed.db`. States are immutable, and an unchanged row is usually the same object in
 * both. The difference can therefore be found by comparing pointers, and only changed rows are serialised.
 */
import { assert } from "@patina/base";
import type { MachineRow, RegionMachines } from "@patina/endpoints";
import type { AnyPart, FieldsPatch, PartPatch, RegionPatch } from "./messages.js";
import { type Columns, shortRecord, withShortNotes } from "./parts.js";

type Fields = Readonly<Record<string, unknown>>;
type Rows = readonly MachineRow[];
type Region = Pick<RegionMachines, "hosts" | "moves">;
/** The field with a region's rows. */
type List = "machines" | "instances";

/**
 * Returns undefined if a subscriber would see no difference. With `columns`, only those columns of the rows are
 * compared and sent.
 */
export function patchOf(before: AnyPart, after: AnyPart, columns?: Columns): PartPatch | undefined {
  if (before === after) return undefined;
  // A part without `regions` is the state of a single region.
  if (!("regions" in before && "regions" in after))
    return regionPatch(before as Region, after as Region, "machines", columns);
  const earlier = new Map(before.regions.map((it) => [it.region, it]));
  // An unchanged region is listed by its name alone.
  const regions = after.regions.map((it) => {
    const patch = regionPatch(earlier.get(it.region) ?? {}, it, "instances", columns);
    return patch === undefined ? ([it.region] as const) : ([it.region, patch] as const);
  });
  const areRegionsUnchanged =
    regions.length === earlier.size &&
    regions.every((it, at) => it.length === 1 && it[0] === before.regions[at]?.region);
  const fields = fieldsPatch(fieldsOf(before), fieldsOf(after), "regions");
  return areRegionsUnchanged ? fields : { ...fields, regions };
}

/** Throws if the patch does not fit this state. */
export function applyPatch<Part>(before: Part, patch: PartPatch): Part {
  const after = applyToRegion(before as Fields, patch, "machines");
  if (patch.regions === undefined) return after as Part;
  const earlier = new Map((after["regions"] as readonly Fields[]).map((it) => [it["region"], it]));
  const regions = patch.regions.map(([name, change]) => {
    const region = earlier.get(name);
    assert(region !== undefined || change !== undefined, "a patch keeps only regions that were there");
    return change === undefined ? region : applyToRegion(region ?? {}, change, "instances");
  });
  return { ...after, regions } as Part;
}

function fieldsOf(object: object): Fields {
  return object as Fields;
}

function regionPatch(before: Region, after: Region, list: List, columns: Columns | undefined): RegionPatch | undefined {
  const shown = (region: Region): Fields => fieldsOf(columns === undefined ? region : withShortNotes(region, columns));
  const fields = fieldsPatch(shown(before), shown(after), list);
  const [rowsBefore, rowsAfter] = [before, after].map((it) => fieldsOf(it)[list] as Rows | undefined);
  const toRecord = (row: MachineRow): MachineRow => (columns ? shortRecord(row, columns, after.hosts) : row);
  const workerColumns = ({ hosts = {} }: Region): string => Object.keys(hosts).join();
  // A shortened row also keeps the columns that name workers. If that set of columns changes, all rows are sent again.
  const isComparable =
    rowsBefore !== undefined && (columns === undefined || workerColumns(before) === workerColumns(after));
  const rows = isComparable ? rowsPatch(rowsBefore, rowsAfter ?? [], toRecord) : rowsAfter?.map(toRecord);
  return rows === undefined ? fields : { ...fields, rows };
}

/** Describes `after` as new rows and ranges of `before`. Returns undefined if the lists are equal. */
function rowsPatch(before: Rows, after: Rows, toRecord: (row: MachineRow) => MachineRow): RegionPatch["rows"] {
  if (before === after) return undefined;
  const shorter = Math.min(before.length, after.length);
  // Count the identical rows at both ends, so that only the rows between them have to be looked up.
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before[before.length - 1 - tail] === after[after.length - 1 - tail]) tail++;
  const middle = after.slice(head, after.length - tail);
  const placeOf = placesIn(before.slice(head, before.length - tail), middle, toRecord);
  const pieces: (MachineRow | [number, number])[] = [];
  // Adds a range to copy, or extends the previous range if the two are adjacent.
  const copy = (from: number, count: number): void => {
    const last = pieces.at(-1);
    if (Array.isArray(last) && last[0] + last[1] === from) last[1] += count;
    else if (count > 0) pieces.push([from, count]);
  };
  copy(0, head);
  for (const row of middle) {
    const at = placeOf(row);
    if (at === undefined) pieces.push(toRecord(row));
    else copy(head + at, 1);
  }
  copy(before.length - tail, tail);
  const [firstPiece] = pieces;
  const isOneRun = pieces.length === 1 && Array.isArray(firstPiece) && firstPiece[0] === 0;
  return before.length === after.length && (isOneRun || after.length === 0) ? undefined : pieces;
}

/**
 * Returns a function that finds a row's index in `before`: that of the same object, or else of an equal row that is not
 * in `after`.
 */
function placesIn(before: Rows, after: Rows, toRecord: (row: MachineRow) => MachineRow) {
  const byRow = new Map(before.map((row, at) => [row, at]));
  const staying = new Set(after);
  const byText = new Map<string, number[]>();
  for (const [at, row] of before.entries()) {
    if (staying.has(row)) continue;
    const text = JSON.stringify(toRecord(row));
    const places = byText.get(text);
    if (places === undefined) byText.set(text, [at]);
    else places.push(at);
  }
  // Reversed, so that `pop` returns the indexes of equal rows in their original order.
  for (const places of byText.values()) places.reverse();
  return (row: MachineRow): number | undefined =>
    byRow.get(row) ?? (byText.size === 0 ? undefined : byText.get(JSON.stringify(toRecord(row)))?.pop());
}

/**
 * Compares two objects recursively. `except` is the field with the rows or regions, which the caller compares itself.
 */
function fieldsPatch(before: Fields, after: Fields, except?: string): FieldsPatch | undefined {
  const set: [string, unknown][] = [];
  const within: [string, FieldsPatch][] = [];
  const valueIn = (fields: Fields, key: string): unknown => (Object.hasOwn(fields, key) ? fields[key] : undefined);
  for (const [key, value] of Object.entries(after)) {
    const rowsBefore = valueIn(before, key);
    if (key === except || value === undefined || value === rowsBefore) continue;
    if (isFields(value) && isFields(rowsBefore)) {
      const patch = fieldsPatch(rowsBefore, value);
      if (patch !== undefined) within.push([key, patch]);
    } else if (JSON.stringify(value) !== JSON.stringify(rowsBefore)) set.push([key, value]);
  }
  const drop = Object.keys(before).filter((key) => before[key] !== undefined && valueIn(after, key) === undefined);
  if (set.length + within.length + drop.length === 0) return undefined;
  return { ...(set.length > 0 && { set }), ...(drop.length > 0 && { drop }), ...(within.length > 0 && { within }) };
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function applyToRegion(before: Fields, patch: RegionPatch, list: List): Fields {
  const after = applyToFields(before, patch);
  if (patch.rows === undefined) return after;
  const rowsBefore = (before[list] ?? []) as Rows;
  const rows: MachineRow[] = [];
  for (const piece of patch.rows) {
    if (!Array.isArray(piece)) {
      rows.push(piece as MachineRow);
      continue;
    }
    const [from, count] = piece as [number, number];
    assert(from >= 0 && from + count <= rowsBefore.length, "a patch copies only rows that were there");
    for (const row of rowsBefore.slice(from, from + count)) rows.push(row);
  }
  return { ...after, [list]: rows };
}

/** Goes through a map, since a machine may be called `__proto__`. */
function applyToFields(before: Fields, { set = [], drop = [], within = [] }: FieldsPatch): Fields {
  if (set.length + drop.length + within.length === 0) return before;
  const fields = new Map(Object.entries(before));
  for (const key of drop) fields.delete(key);
  for (const [key, value] of set) fields.set(key, value);
  for (const [key, patch] of within) {
    const inner = fields.get(key);
    assert(isFields(inner), "a patch changes only objects that were there");
    fields.set(key, applyToFields(inner, patch));
  }
  return Object.fromEntries(fields);
}
