/**
 * Computes and applies the difference between two states of an app. Links send these patches instead of whole states,
 * and workers save them in `followed.db`.
 *
 * A state ("part") is either that of one region, with its rows in `machines`, or a router's list of `regions`, each
 * with its rows in `instances`. A region's rows and its other fields are compared separately. If only fra's rows have
 * changed in a router's state, the patch is `{ regions: [["iad"], ["fra", { rows: [...] }]] }`.
 */
import { assert } from "@patina/base";
import type { MachineRow, RegionMachines } from "@patina/endpoints";
import { applyToFields, type Fields, fieldsPatch } from "./fields-patch.js";
import type { AnyPart, PartPatch, RegionPatch } from "./messages.js";
import { type Columns, shortRecord, withShortNotes } from "./parts.js";
import { applyToRows, type Rows, rowsPatch } from "./rows-patch.js";

type Region = Pick<RegionMachines, "hosts" | "moves">;
type RowsField = "machines" | "instances";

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
    regions.every(([name, patch], at) => patch === undefined && name === before.regions[at]?.region);
  const fields = fieldsPatch(asFields(before), asFields(after), "regions");
  return areRegionsUnchanged ? fields : { ...fields, regions };
}

function regionPatch(before: Region, after: Region, rowsField: RowsField, columns?: Columns): RegionPatch | undefined {
  // The notes about moving machines contain copies of rows, which are reduced to `columns` too.
  const asSent = (region: Region): Fields => asFields(columns === undefined ? region : withShortNotes(region, columns));
  const fields = fieldsPatch(asSent(before), asSent(after), rowsField);
  const rowsBefore = asFields(before)[rowsField] as Rows | undefined;
  const rowsAfter = asFields(after)[rowsField] as Rows | undefined;
  const toRecord = (row: MachineRow): MachineRow => (columns ? shortRecord(row, columns, after.hosts) : row);
  const workerColumns = ({ hosts = {} }: Region): string => Object.keys(hosts).join();
  // A shortened row also keeps the columns that name workers. If that set of columns changes, all rows are sent again.
  const hasSameColumns = columns === undefined || workerColumns(before) === workerColumns(after);
  const isComparable = rowsBefore !== undefined && hasSameColumns;
  const rows = isComparable ? rowsPatch(rowsBefore, rowsAfter ?? [], toRecord) : rowsAfter?.map(toRecord);
  return rows === undefined ? fields : { ...fields, rows };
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

function applyToRegion(before: Fields, patch: RegionPatch, rowsField: RowsField): Fields {
  const after = applyToFields(before, patch);
  if (patch.rows === undefined) return after;
  const rowsBefore = (before[rowsField] ?? []) as Rows;
  return { ...after, [rowsField]: applyToRows(rowsBefore, patch.rows) };
}

function asFields(object: object): Fields {
  return object as Fields;
}
