/**
 * Prepares a schema version's `dropped` column, the comma-separated list of all tables and columns dropped so far.
 *
 * Members erase only the data from before a drop, so they must agree on the drop's time. The current release stores
 * that time in a separate row, a _record_. Older releases write no records, so members infer the time of their drops
 * from the list. To tell the two cases apart, the stored list names a drop twice if the drop has a record.
 */

/** Maps each name that the previous schema version lists as dropped to whether its drop has a record. */
type HasRecordByName = ReadonlyMap<string, boolean>;

interface DroppedList {
  /** The names that this schema version drops. */
  readonly newDrops: readonly string[];
  readonly storedList: string;
}

/**
 * Finds the new drops, and builds the list to store. Suppose that an older release dropped `a`, the current
 * release dropped `b`, and `c` is being dropped now:
 *
 *   requestedList = earlier drops + new drops             "a,b" + "c"
 *   storedList    = all drops + the drops with a record   "a,b,c" + "b,c"
 */
export function prepareDroppedList(requestedList: string, hasRecordByOldDrop: HasRecordByName): DroppedList {
  const requested = requestedList.split(",").filter((name) => name !== "");
  const allDrops = [...new Set(requested)];
  const newDrops = allDrops.filter((name) => isDroppedNow(name, requested, hasRecordByOldDrop));
  const dropsWithRecord = allDrops.filter((name) => hasRecordByOldDrop.get(name) === true || newDrops.includes(name));
  return { newDrops, storedList: encodeList(allDrops, dropsWithRecord) };
}

function isDroppedNow(name: string, requested: readonly string[], hasRecordByOldDrop: HasRecordByName): boolean {
  if (!hasRecordByOldDrop.has(name)) return true;
  // A name can be dropped, reused and dropped again. The request then has it both as an earlier and as a new drop.
  return requested.indexOf(name) !== requested.lastIndexOf(name);
}

/** Joins the two lists. Older releases ignore repeated names, so they read the result as just `allDrops`. */
function encodeList(allDrops: readonly string[], dropsWithRecord: readonly string[]): string {
  return [...allDrops, ...dropsWithRecord].join(",");
}
