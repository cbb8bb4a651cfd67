/**
 * Writes and reads deltas, the files of incremental checkpoints. A delta contains all changes that a database has
 * received since an earlier checkpoint. Applying it to that checkpoint gives exactly the later state, just as if the
 * changes had been replicated.
 *
 * Each origin (writer) numbers its transactions, which are called versions. If the earlier checkpoint has an origin's
 * versions 1-40 and the database has 1-55, the delta covers 41-55. They are rebuilt from the current rows. Versions
 * whose rows have all been overwritten are only listed by number, so a delta is no larger than the rows that changed.
 *
 * The file begins with `MAGIC`. Then follow its parts, each a batch of one origin's changes after a 32-bit length.
 */
import { closeSync, fsyncSync, openSync, readSync, writeSync } from "node:fs";
import {
  AppError,
  ByteReader,
  ByteWriter,
  type Change,
  type EmptyVersions,
  heldVersions,
  type Holdings,
  MalformedError,
  NO_HOLDING,
  Ranges,
} from "@patina/base";
import { Database } from "@patina/sqlite";
import { Origins } from "../log/origins.ts";
import { readLatestPurgedTimestamp } from "../log/purge-history.ts";
import { decodePart, type DeltaPart, encodePart, MAGIC, PART_BYTES_MAX } from "./delta-format.ts";
import { extractorOf, NO_CACHED_CHANGES } from "./read-only-extractor.ts";
import { whyDeltaIsImpossible } from "./delta-obstacles.ts";
import { type ImageFacts, readFacts } from "./image-facts.ts";

export interface DeltaLimits {
  /** The most changes in one delta. Beyond this number, a full image is faster to restore. */
  readonly changesMax: number;
}

const DEFAULT_DELTA_LIMITS: DeltaLimits = { changesMax: 200_000 };

export type Delta =
  | { readonly kind: "delta"; readonly facts: ImageFacts; readonly changes: number; readonly bytes: number }
  /**
   * No delta could be taken, for one of these reasons:
   * - `behind`: this database lacks versions of the earlier checkpoint, or its own state is incomplete.
   * - `collected`: a tombstone that the delta would need has already been purged.
   * - `too-long`: the delta would have too many changes.
   */
  | { readonly kind: "behind" | "collected" | "too-long" };

/** About how many bytes of changes a part has. One part at a time is in memory. */
const PART_BYTES = 1 << 20;

/**
 * Writes a delta of the database at `path` to the new file `deltaPath`. `since` lists the versions in the earlier
 * checkpoint. This reads one snapshot, and does not modify the database. It blocks, so run it in a worker thread.
 */
export function takeDelta(path: string, since: Holdings, deltaPath: string, limits = DEFAULT_DELTA_LIMITS): Delta {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    db.exec("BEGIN");
    const origins = new Origins(db);
    const problem = whyDeltaIsImpossible(db, origins, since);
    if (problem !== undefined) return { kind: problem };
    const writer = new DeltaWriter(deltaPath);
    try {
      return writeChanges(db, origins, since, writer, limits);
    } finally {
      writer.close();
    }
  } finally {
    db.close();
  }
}

function writeChanges(
  db: Database,
  origins: Origins,
  since: Holdings,
  writer: DeltaWriter,
  limits: DeltaLimits,
): Delta {
  const latestPurgedTimestamp = readLatestPurgedTimestamp(db);
  const { extractor } = extractorOf(db, origins);
  for (const [origin, holding] of origins.holdings()) {
    let remainingVersions = heldVersions(holding).subtract(heldVersions(since.get(origin) ?? NO_HOLDING));
    while (!remainingVersions.isEmpty) {
      const { changes, empty } = extractor.extract(origin, remainingVersions, PART_BYTES, NO_CACHED_CHANGES);
      // Suppose that a row was deleted at 12:00, its tombstone was purged here, and a write dated 11:00 then recreated
      // it. The earlier checkpoint may still have the tombstone, so a restore would lose a row that this database has.
      if (changes.some(({ hlc }) => hlc <= latestPurgedTimestamp)) return { kind: "collected" };
      writer.part(changes, empty.isEmpty ? undefined : { origin, versions: empty });
      if (writer.changes > limits.changesMax) return { kind: "too-long" };
      const writtenVersions = Ranges.from(changes.map(({ version }) => [version, version]));
      remainingVersions = remainingVersions.subtract(empty).subtract(writtenVersions);
    }
  }
  return { kind: "delta", facts: readFacts(db), changes: writer.changes, bytes: writer.bytes };
}

class DeltaWriter {
  changes = 0;
  bytes = 0;
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, "wx");
    this.#write(MAGIC);
  }

  part(changes: readonly Change[], empty: EmptyVersions | undefined): void {
    const part = encodePart(changes, empty);
    this.#write(new ByteWriter(4).u32(part.length).done());
    this.#write(part);
    this.changes += changes.length;
  }

  close(): void {
    fsyncSync(this.#file);
    closeSync(this.#file);
  }

  #write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) at += writeSync(this.#file, bytes, at);
    this.bytes += bytes.length;
  }
}

/** The parts of a delta file in order. Throws `checkpoint-damaged` for an invalid file. */
export function* readDelta(path: string): Generator<DeltaPart, void, void> {
  const file = openSync(path, "r");
  try {
    const magic = readAll(file, MAGIC.length);
    if (magic === undefined || !MAGIC.equals(magic)) throw new MalformedError("not a delta");
    for (;;) {
      const length = readAll(file, 4);
      if (length === undefined) return;
      yield readPart(file, new ByteReader(length).u32());
    }
  } catch (thrown) {
    if (!(thrown instanceof MalformedError)) throw thrown;
    throw new AppError("checkpoint-damaged", `${path} is not an applicable incremental checkpoint: ${thrown.message}`, {
      cause: thrown,
      hint: "Restore another checkpoint; `patina checkpoint verify` shows which ones are intact.",
    });
  } finally {
    closeSync(file);
  }
}

function readPart(file: number, length: number): DeltaPart {
  if (length > PART_BYTES_MAX) throw new MalformedError(`a part of ${length} bytes`);
  const bytes = readAll(file, length);
  if (bytes === undefined) throw new MalformedError("it ends within a part");
  return decodePart(bytes);
}

/** Reads exactly `length` bytes. Returns undefined at the end of the file, and throws if the file is truncated. */
function readAll(file: number, length: number): Buffer | undefined {
  const bytes = Buffer.alloc(length);
  let at = 0;
  while (at < length) {
    const bytesRead = readSync(file, bytes, at, length - at, null);
    if (bytesRead === 0 && at === 0) return undefined;
    if (bytesRead === 0) throw new MalformedError("it ends within a part");
    at += bytesRead;
  }
  return bytes;
}
