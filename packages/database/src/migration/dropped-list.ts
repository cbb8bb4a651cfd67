/**
 * Prepares a schema version's `dropped` column, the comma-separated list of all tables and columns dropped so far.
 * Each drop also has a row of its own, its _record_, unless an older release made the drop.
 */

/** Maps each name that the previous schema version lists as dropped to whether its drop has a record. */
type EarlierDrops = ReadonlyMap<string, boolean>;

interface DroppedList {
  /** The names that this schema version drops. */
  readonly newDrops: readonly string[];
  readonly storedList: string;
}

/** `requestedList` has each earlier drop once, followed by the names that are being dropped now. */
export function prepareDroppedList(requestedList: string, earlierDrops: EarlierDrops): DroppedList {
  const requested = requestedList.split(",").filter((name) => name !== "");
  const allDrops = [...new Set(requested)];
  const newDrops = allDrops.filter((name) => isDroppedNow(name, requested, earlierDrops));
  const dropsWithRecord = allDrops.filter((name) => earlierDrops.get(name) === true || newDrops.includes(name));
  return { newDrops, storedList: encodeList(allDrops, dropsWithRecord) };
}

function isDroppedNow(name: string, requested: readonly string[], earlierDrops: EarlierDrops): boolean {
  if (!earlierDrops.has(name)) return true;
  // A name can be dropped, reused and dropped again. The request then has it both as an earlier and as a new drop.
  return requested.indexOf(name) !== requested.lastIndexOf(name);
}

/**
 * The stored format is two lists in a row: all drops, and then those with a record. If `a` and `b` are dropped, and
 * only `b` has a record, that gives "a,b,b". Older releases can still read this, because they ignore repeated names.
 */
function encodeList(allDrops: readonly string[], dropsWithRecord: readonly string[]): string {
  return [...allDrops, ...dropsWithRecord].join(",");
}
