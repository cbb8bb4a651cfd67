/**
 * Before a restore replaces a database, the writes that would be lost are saved. That database may be damaged, so this
 * file reads as many of its transactions as possible.
 *
 * If reading a range of versions (transaction numbers) fails, each half is tried separately. For example, if version 3
 * is damaged, 1-4 splits into 1-2 and 3-4, and the latter into 3 and 4. Only version 3 is then reported and skipped.
 */
import { type Change, type OriginId, type Range, Ranges } from "@patina/base";
import type { Extractor } from "../log/extract.ts";
import { NO_CACHED_CHANGES } from "./read-only-extractor.ts";
import type { OnUnreadable } from "./salvaged-row.ts";

const PART_BYTES = 1 << 20;

/** Yields one writer's changes in batches of about `PART_BYTES`. */
export function* readableChanges(
  extractor: Extractor,
  origin: OriginId,
  [first, last]: Range,
  onUnreadable: OnUnreadable,
): Generator<readonly Change[]> {
  let next = first;
  try {
    while (next <= last) {
      const { changes, empty } = extractor.extract(origin, Ranges.of(next, last), PART_BYTES, NO_CACHED_CHANGES);
      yield changes;
      // A batch ends with a change, or with "empty" versions, whose rows have all been overwritten.
      const lastWithRows = changes.at(-1)?.version ?? next;
      const lastEmpty = empty.spans.at(-1)?.[1] ?? next;
      next = Math.max(lastWithRows, lastEmpty) + 1;
    }
  } catch (thrown) {
    if (next === last) return onUnreadable(thrown);
    const middle = next + Math.floor((last - next) / 2);
    yield* readableChanges(extractor, origin, [next, middle], onUnreadable);
    yield* readableChanges(extractor, origin, [middle + 1, last], onUnreadable);
  }
}
