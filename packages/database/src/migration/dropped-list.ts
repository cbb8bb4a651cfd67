/**
 * Prepares a schema version's `dropped` column, the comma-separated list of all tables and columns dropped so far.
 *
 * Each new drop also gets a row of its own, its _record_ (see `drop-records.ts`). Drops made by older releases have
 * none. The list marks a drop that has a record by repeating its name, which older releases ignore. For example, if an
 * older release dropped `a`, and `b` is being dropped now, the caller requests "a,b", and "a,b,b" is stored.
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
  // A name that was dropped, reused and is now dropped again appears in both halves of the request.
  const isDroppedAgain = (name: string): boolean => requested.indexOf(name) < requested.lastIndexOf(name);
  const newDrops = allDrops.filter((name) => !earlierDrops.has(name) || isDroppedAgain(name));
  const dropsWithRecord = allDrops.filter((name) => earlierDrops.get(name) === true || newDrops.includes(name));
  return { newDrops, storedList: [...allDrops, ...dropsWithRecord].join(",") };
}
