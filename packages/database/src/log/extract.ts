/**
 * Rebuilds past transactions from the current rows, for peers that missed them and for incremental checkpoints. Each
 * writer (origin) numbers its transactions (versions), and the change log lists the keys that each version wrote.
 *
 * A rebuilt version contains only the rows that are still current. Suppose that version 5 wrote rows A and B, and
 * versions 6 and 7 each wrote B again. Then 5 is sent with A alone, 6 is reported as empty, and 7 is sent whole.
 *
 * Overwritten or deleted rows must never be sent. Once a deleted row's tombstone is purged, a new peer cannot learn of
 * the deletion. If that peer received the old row, it would keep the row.
 */
import { type Change, heldVersions, type LookupBudget, type OriginId, type Range, Ranges } from "@patina/base";
import type { GenerationFence } from "./generation-fence.ts";
import type { LogReader } from "./log-reader.ts";
import type { Origins } from "./origins.ts";
import type { Quarantine } from "./quarantine.ts";
import type { SupersededRows } from "./superseded-rows.ts";
import { bodyRowCount, encodeBody, type RowChange } from "../rows/body-codec.ts";

const ROW_BYTES_USUAL = 400;

/** A rebuilt version. `change` is undefined if later versions have overwritten all its rows. */
interface RebuiltVersion {
  readonly version: number;
  readonly change: Change | undefined;
  /** The number of rows that were looked up to rebuild the version. */
  readonly lookups: number;
}

/** Returns a placeholder that costs one lookup, so that a request for many empty ranges also uses up the budget. */
function chargeForRange(lastVersion: number): RebuiltVersion {
  return { version: lastVersion, change: undefined, lookups: 1 };
}

/** Returns a version's original change, if it is still cached. */
type ReadCached = (version: number) => Change | undefined;

export interface Extract {
  readonly changes: readonly Change[];
  /** Held versions that later versions have overwritten completely. */
  readonly empty: Ranges;
}

export class Extractor {
  readonly #origins: Origins;
  readonly #log: LogReader;
  readonly #quarantine: Quarantine;
  readonly #restoreFence: GenerationFence;
  readonly #supersededRows: SupersededRows;

  constructor(
    log: LogReader,
    origins: Origins,
    quarantine: Quarantine,
    fence: GenerationFence,
    supersededRows: SupersededRows,
  ) {
    this.#restoreFence = fence;
    this.#supersededRows = supersededRows;
    this.#origins = origins;
    this.#log = log;
    this.#quarantine = quarantine;
  }

  /**
   * Returns the `wanted` versions that the database holds, oldest first, and subtracts their row lookups from
   * `lookups.left`. It stops after the version that reaches `bytesMax` or uses up the lookups. A byte limit alone would
   * not bound the work, because an overwritten row costs a lookup but adds no bytes.
   */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    readCached: ReadCached,
    lookups: LookupBudget = { left: Infinity },
  ): Extract {
    const availableVersions = wanted.intersect(heldVersions(this.#origins.holding(origin)));
    const changes: Change[] = [];
    let bytes = 0;
    let lastIncluded = Number.MAX_SAFE_INTEGER;
    for (const rebuilt of this.#rebuildVersions(origin, availableVersions, readCached)) {
      if (rebuilt.change !== undefined) changes.push(rebuilt.change);
      bytes += rebuilt.change?.body.length ?? 0;
      lookups.left -= rebuilt.lookups;
      const hasRoomForMore = bytes < bytesMax && lookups.left > 0;
      if (hasRoomForMore) continue;
      lastIncluded = rebuilt.version; // The rest is for the next request.
      break;
    }
    const sent = Ranges.from(changes.map(({ version }): Range => [version, version]));
    // Every version up to the stopping point that produced no change has been overwritten completely.
    return { changes, empty: availableVersions.intersect(Ranges.of(1, lastIncluded)).subtract(sent) };
  }

  /**
   * Yields the versions in order, and skips any version that has no keys left in the log. A version that this database
   * could not apply is read from the quarantine, the table of rejected changes.
   */
  *#rebuildVersions(
    origin: OriginId,
    availableVersions: Ranges,
    readCached: ReadCached,
  ): Generator<RebuiltVersion, void, void> {
    const originIndex = this.#origins.knownIndex(origin);
    if (originIndex === undefined) return;
    const quarantined = this.#quarantine.count > 0 ? this.#quarantine.versions(origin) : Ranges.empty;
    for (const [first, last] of availableVersions.spans) {
      const quarantinedSpans = quarantined.isEmpty ? [] : quarantined.intersect(Ranges.of(first, last)).spans;
      // For the range 1-9 with 4-5 in quarantine, read 1-3 from the log, 4-5 from the quarantine, and 6-9 from the log.
      let next = first;
      for (const [from, to] of quarantinedSpans) {
        yield* this.#fromLog(origin, originIndex, [next, from - 1], readCached);
        // The log may list some rows of a quarantined version, if a snapshot brought them. Each version is sent only
        // once, so the quarantined change is sent instead of those rows.
        for (let version = from; version <= to; version++) yield this.#fromQuarantine(origin, originIndex, version);
        next = to + 1;
      }
      yield* this.#fromLog(origin, originIndex, [next, last], readCached);
      yield chargeForRange(last);
    }
  }

  *#fromLog(
    origin: OriginId,
    originIndex: number,
    [low, high]: Range,
    readCached: ReadCached,
  ): Generator<RebuiltVersion, void, void> {
    for (const { version, keys } of this.#log.versions(originIndex, low, high)) {
      const rows = keys.flatMap((key) => this.#log.readIfCurrent(originIndex, version, key) ?? []);
      const change = rows.length === 0 ? undefined : this.#toChange(origin, originIndex, version, rows, readCached);
      yield { version, change, lookups: keys.length };
    }
  }

  #toChange(origin: OriginId, originIndex: number, version: number, rows: RowChange[], readCached: ReadCached): Change {
    const change = readCached(version);
    // Reuse the original change if none of its rows has been overwritten, which the equal row counts show.
    if (change !== undefined && bodyRowCount(change.body) === rows.length) return change;
    // The change normally gets the timestamp of its latest row. But a writer may have backdated the rows to before the
    // last restore, and peers reject such old changes. The change then gets the earliest timestamp that peers accept.
    const hlc = this.#restoreFence.timestampPassingFence(originIndex, rows);
    return { origin, version, hlc, body: encodeBody(rows, hlc) };
  }

  /** Reads a quarantined version. The change may be malformed, so its number of rows is estimated from its size. */
  #fromQuarantine(origin: OriginId, originIndex: number, version: number): RebuiltVersion {
    const change = this.#quarantine.read(origin, originIndex, version);
    const lookups = 1 + (change?.body.length ?? 0) / ROW_BYTES_USUAL;
    const withoutOverwrittenRows = change && this.#supersededRows.removeFrom(change);
    return { version, change: withoutOverwrittenRows, lookups };
  }
}
