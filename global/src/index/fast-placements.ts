/**
 * A starting router loads the global index, which has a row for each app in each region, and may have millions. This
 * file reads one page of it quickly. Passing each value from SQLite to JavaScript takes twice as long as finding its
 * row, so SQLite joins the whole page into one string. With `|` for the separator, two rows look like this:
 *
 *   web|fra|standby|1|7355|2|web|iad|serving|1|7301|2
 *
 * The fields are the app, the region, the app's class there, the timestamp (`epoch` and `hlc`), and a short number that
 * stands for the id of the database that wrote the row (`origin`).
 */
import type { SqlValue } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import type { StoredPlacement } from "@patina/router";
import type { RegionNames } from "./region-names.ts";

const SEPARATOR = "\x1f";
const FIELDS_PER_ROW = 6;
const DIGITS = /^\d+$/;
/**
 * Selects the number of intact rows, and the joined fields of all rows. The rows come in key order, since the key's
 * index is used for the range.
 *
 * Joining turns every value into text, which would hide a damaged value of the wrong type. The filter therefore leaves
 * such rows out of the count, which then does not match the string. It relies on SQLite sorting numbers before text,
 * and text before blobs: `region < x''` is false for a blob, and `< 1e19` is false for text.
 */
const AS_TEXT = `SELECT count(*) FILTER (WHERE region < x'' AND _patina_epoch < 1e19 AND _patina_hlc < 1e19),
  group_concat(concat_ws('${SEPARATOR}', app, region, class, _patina_epoch, _patina_hlc, _patina_origin), '${SEPARATOR}')
  FROM _patina_rows_placements`;
const ORIGIN = "SELECT origin FROM _patina_origins WHERE idx = ?";

/**
 * `range` is an SQL condition. Returns undefined if the range is empty or has a damaged row. The caller must then use
 * an ordinary query.
 */
export function readPlacementsFast(
  database: ReplicatedDatabase,
  range: string,
  params: readonly SqlValue[],
  regionNames: RegionNames,
): StoredPlacement[] | undefined {
  const [[count, text] = []] = database.read(`${AS_TEXT} WHERE ${range}`, params);
  const fields = String(text).split(SEPARATOR);
  if (fields.length !== Number(count) * FIELDS_PER_ROW) return undefined;
  const origins = new Map<string, SqlValue>();
  const rows: StoredPlacement[] = [];
  for (let at = 0; at < fields.length; at += FIELDS_PER_ROW) {
    const [epoch = "", hlc = "", originIndex = ""] = [fields[at + 3], fields[at + 4], fields[at + 5]];
    if (!DIGITS.test(epoch) || !DIGITS.test(hlc)) return undefined;
    if (!origins.has(originIndex)) origins.set(originIndex, database.read(ORIGIN, [originIndex])[0]?.[0] ?? null);
    rows.push({
      app: fields[at] ?? null,
      region: regionNames.intern(fields[at + 1] ?? null),
      class: fields[at + 2] ?? null,
      epoch: BigInt(epoch),
      hlc: BigInt(hlc),
      origin: origins.get(originIndex) ?? null,
    });
  }
  return rows;
}
