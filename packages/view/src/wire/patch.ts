/**
 * Computes and applies the difference between two states of an app, which agents send and save in place of the whole
 * state. A state ("part") has one of two shapes, and its patch mirrors that shape:
 *
 *   sender     state                                               patch, if only fra's rows have changed
 *   a region   { machines: [rows], … }                             { rows: [changes] }
 *   a router   { regions: [{ region, instances: [rows], … }], … }  { regions: [["iad"], ["fra", { rows: [changes] }]] }
 *
 * This file walks those shapes. The imported `rowsPatch` compares lists of rows, and `fieldsPatch` the other fields.
 */
import { assert } from "@patina/base";
import type { MachineRow, RegionMachines } from "@patina/endpoints";
import { applyToFields, type Fields, fieldsPatch } from "./fields-patch.ts";
import type { AnyPart, PartPatch, RegionPatch } from "./messages.ts";
import { type Columns, shortRecord, withShortNotes } from "./parts.ts";
import { applyToRows, type Rows, rowsPatch } from "./rows-patch.ts";

/** One region in either shape. The type omits the rows, because the shapes keep them under different names. */
type Region = Pick<RegionMachines, "hosts" | "moves">;
type RowsField = "machines" | "instances";

/**
 * Returns the patch that turns `before` into `after`, or undefined if a subscriber would see no difference. With
 * `columns`, only those columns of the rows are compared and sent.
 */
export function patchOf(before: AnyPart, after: AnyPart, columns?: Columns): PartPatch | undefined {
  if (before === after) return undefined;
  // A part without `regions` is the state of a single region.
  if (!("regions" in before && "regions" in after))
    return diffRegion(before as Region, after as Region, "machines", columns);

  // A router's state is compared region by region. A new region is compared with `{}`, and so is sent in full.
  const earlier = new Map(before.regions.map((it) => [it.region, it]));
  // An unchanged region is listed by its name alone.
  const regions = after.regions.map((it) => {
    const patch = diffRegion(earlier.get(it.region) ?? {}, it, "instances", columns);
    return patch === undefined ? ([it.region] as const) : ([it.region, patch] as const);
  });
  // The patch can omit `regions` only if no region was added, changed, removed or reordered.
  const areRegionsUnchanged =
    regions.length === earlier.size &&
    regions.every(([name, patch], at) => patch === undefined && name === before.regions[at]?.region);
  const fields = diffFieldsExcept("regions", before, after);
  return areRegionsUnchanged ? fields : { ...fields, regions };
}

/** Returns one region's patch, which combines the changes to its rows with the changes to its other fields. */
function diffRegion(before: Region, after: Region, rowsField: RowsField, columns?: Columns): RegionPatch | undefined {
  // The notes about moving machines contain copies of rows, which are reduced to `columns` too.
  const asSent = (region: Region): object => (columns === undefined ? region : withShortNotes(region, columns));
  const fields = diffFieldsExcept(rowsField, asSent(before), asSent(after));
  const rows = diffOrResendRows(before, after, rowsField, columns);
  return rows === undefined ? fields : { ...fields, rows };
}

function diffFieldsExcept(ignoredField: string, before: object, after: object) {
  return fieldsPatch(asFields(before), asFields(after), ignoredField);
}

/** Returns the changes to a region's rows, or all rows if the subscriber has no rows that can be patched. */
function diffOrResendRows(before: Region, after: Region, rowsField: RowsField, columns?: Columns) {
  const rowsBefore = asFields(before)[rowsField] as Rows | undefined;
  const rowsAfter = asFields(after)[rowsField] as Rows | undefined;
  const asSent = (row: MachineRow): MachineRow => (columns ? shortRecord(row, columns, after.hosts) : row);
  // The worker columns are sent in addition to `columns`. If the set of worker columns changes, every row that the
  // subscriber has stored has the wrong columns.
  const haveSentColumnsChanged = columns !== undefined && workerColumns(before) !== workerColumns(after);
  if (rowsBefore === undefined || haveSentColumnsChanged) return rowsAfter?.map(asSent);
  return rowsPatch(rowsBefore, rowsAfter ?? [], asSent);
}

/** Returns the columns that name a row's worker, as one comparable string. They are the keys of `hosts`. */
function workerColumns({ hosts = {} }: Region): string {
  return Object.keys(hosts).join();
}

/** Returns the state that results from the patch. Throws if the patch does not fit `before`. */
export function applyPatch<Part>(before: Part, patch: PartPatch): Part {
  // This call patches a single region's state completely. In a router's state, it patches only the fields other than
  // `regions`, because a router's patch has no top-level `rows`.
  const after = applyFieldsAndRows(before as Fields, patch, "machines");
  if (patch.regions === undefined) return after as Part;
  const earlier = new Map((after["regions"] as readonly Fields[]).map((it) => [it["region"], it]));
  const regions = patch.regions.map(([name, change]) => {
    const region = earlier.get(name);
    assert(region !== undefined || change !== undefined, "a patch keeps only regions that were there");
    return change === undefined ? region : applyFieldsAndRows(region ?? {}, change, "instances");
  });
  return { ...after, regions } as Part;
}

function applyFieldsAndRows(before: Fields, patch: RegionPatch, rowsField: RowsField): Fields {
  const after = applyToFields(before, patch);
  if (patch.rows === undefined) return after;
  const rowsBefore = (before[rowsField] ?? []) as Rows;
  return { ...after, [rowsField]: applyToRows(rowsBefore, patch.rows) };
}

function asFields(object: object): Fields {
  return object as Fields;
}
