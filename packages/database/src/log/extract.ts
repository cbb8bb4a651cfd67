/**
 * Reads versions back from the rows, for peers that lack them. The log names the rows that each version wrote, and the
 * current state of these rows is sent. A version whose rows were all overwritten later is sent as empty.
 *
 * A change never carries more rows than are still current. The deletion of a row may be forgotten here, so a change
 * that still had the row would bring it back at a new peer. The original bytes are sent only while all their rows are
 * current.
 */
import { type Change, heldVersions, type Lookups, type OriginId, type Range, Ranges } from "@patina/base";
import type { GenerationFence } from "./generation-fence.js";
import type { LogReader } from "./log-reader.js";
import type { Origins } from "./origins.js";
import type { Quarantine } from "./quarantine.js";
import type { SupersededRows } from "./superseded-rows.js";
import { bodyRowCount, encodeBody } from "../rows/row-codec.js";

const ROW_BYTES_USUAL = 400;

/** What is left of a version. Without a change, later versions have overwritten all its rows. */
interface ReadBack {
  readonly version: number;
  readonly change: Change | undefined;
  readonly lookups: number;
}

type Recent = (version: number) => Change | undefined;

export interface Extract {
  readonly changes: readonly Change[];
  /** Held versions that later versions have overwritten completely. */
  readonly empty: Ranges;
}

export class Extractor {
  readonly #origins: Origins;
  readonly #log: LogReader;
  readonly #quarantine: Quarantine;
  readonly #fence: GenerationFence;
  readonly #supersededRows: SupersededRows;

  constructor(
    log: LogReader,
    origins: Origins,
    quarantine: Quarantine,
    fence: GenerationFence,
    supersededRows: SupersededRows,
  ) {
    this.#fence = fence;
    this.#supersededRows = supersededRows;
    this.#origins = origins;
    this.#log = log;
    this.#quarantine = quarantine;
  }

  /**
   * The held versions among `wanted`, oldest first, until their bodies reach `bytesMax` or `lookups` are used up. The last version may
   * exceed both. Bytes alone would not bound the work, since an overwritten row takes as long to look up as any other, and adds none.
   * `recent` may return a version's original bytes.
   */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    recent: Recent,
    lookups: Lookups = { left: Infinity },
  ): Extract {
    const held = wanted.intersect(heldVersions(this.#origins.holding(origin)));
    const changes: Change[] = [];
    let [bytes, last] = [0, Number.MAX_SAFE_INTEGER];
    for (const read of this.#readBack(origin, held, recent)) {
      if (read.change !== undefined) changes.push(read.change);
      bytes += read.change?.body.length ?? 0;
      lookups.left -= read.lookups;
      if (bytes < bytesMax && lookups.left > 0) continue;
      last = read.version; // The rest is for the next request.
      break;
    }
    const sent = Ranges.from(changes.map(({ version }): Range => [version, version]));
    return { changes, empty: held.intersect(Ranges.of(1, last)).subtract(sent) };
  }

  /** In the order of versions. It leaves out those of which the log has no key left, except for the last of each span. */
  *#readBack(origin: OriginId, held: Ranges, recent: Recent): Generator<ReadBack, void, void> {
    const index = this.#origins.knownIndex(origin);
    if (index === undefined) return;
    const refused = this.#quarantine.count > 0 ? this.#quarantine.versions(origin) : Ranges.empty;
    for (const [first, last] of held.spans) {
      let low = first;
      for (const [from, to] of refused.isEmpty ? [] : refused.intersect(Ranges.of(first, last)).spans) {
        yield* this.#fromLog(origin, index, [low, from - 1], recent);
        // Some of its rows may be here through a snapshot. A version is sent once, so the quarantined change goes out instead.
        for (low = from; low <= to; low++) yield this.#fromQuarantine(origin, index, low);
      }
      yield* this.#fromLog(origin, index, [low, last], recent);
      yield { version: last, change: undefined, lookups: 1 }; // Finding nothing takes time, too.
    }
  }

  *#fromLog(origin: OriginId, index: number, [low, high]: Range, recent: Recent): Generator<ReadBack, void, void> {
    for (const { version, keys } of this.#log.versions(index, low, high)) {
      const rows = keys.flatMap((key) => this.#log.readIfCurrent(index, version, key) ?? []);
      const rebuild = (): Change => {
        const hlc = this.#fence.stampOf(index, rows);
        return { origin, version, hlc, body: encodeBody(rows, hlc) };
      };
      const whole = (change: Change | undefined): Change =>
        change !== undefined && bodyRowCount(change.body) === rows.length ? change : rebuild();
      yield { version, change: rows.length === 0 ? undefined : whole(recent(version)), lookups: keys.length };
    }
  }

  /** Its body may be malformed, so only its bytes tell how much work it is. */
  #fromQuarantine(origin: OriginId, index: number, version: number): ReadBack {
    const change = this.#quarantine.read(origin, index, version);
    const lookups = 1 + (change?.body.length ?? 0) / ROW_BYTES_USUAL;
    return { version, change: change && this.#supersededRows.removeFrom(change), lookups };
  }
}
