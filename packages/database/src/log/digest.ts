/**
 * Maintains the digest, a fingerprint of all live rows in a database. Each table's rows are divided by key into 256
 * buckets, and the digest stores the sum of the row hashes in each bucket, modulo 2^64.
 *
 * The digest is updated in the same transaction as the rows. Members that have applied the same transactions must
 * therefore always have equal digests, which lets them verify at run time that they have converged. Hashes are added
 * rather than XORed, because XOR would let a duplicated row cancel itself out.
 */
import { createHash } from "node:crypto";
import { endianness } from "node:os";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";

export const BUCKETS = 256;
/** The total of a table without rows. */
const NO_ROWS = "";

const WRITE = new SharedStatement(
  "INSERT INTO _patina_digests VALUES (?, ?) ON CONFLICT DO UPDATE SET sums = excluded.sums",
);

export class Digest {
  readonly #db: Database;
  readonly #sums = new Map<string, BigUint64Array>();
  /** The tables whose sums have changed since the last `flush`. */
  readonly #touched = new Set<string>();
  /** Caches the total of each table's buckets until the table changes. */
  readonly #totals = new Map<string, string>();

  constructor(db: Database) {
    this.#db = db;
    this.reload();
  }

  /** Reads the sums from disk again, after a rollback. */
  reload(): void {
    this.#sums.clear();
    this.#touched.clear();
    this.#totals.clear();
    const rows = this.#db.prepare("SELECT tbl, sums FROM _patina_digests").raw().all() as [string, Buffer][];
    for (const [table, bytes] of rows) {
      const sums = this.#sumsOf(table);
      for (let bucket = 0; bucket < BUCKETS; bucket++) sums[bucket] = bytes.readBigUInt64LE(bucket * 8);
    }
  }

  /** Adds a new row's hash, or the difference between a row's new hash and its old one. */
  add(table: string, key: Uint8Array, difference: bigint): void {
    this.#touched.add(table);
    addHash(this.#sumsOf(table), key, difference);
  }

  /** Writes the changed sums. Call it inside the transaction, before its commit. */
  flush(db: Database): void {
    for (const table of this.#touched) {
      WRITE.on(db).run(table, sumsBytes(this.#sumsOf(table)));
      this.#totals.delete(table);
    }
    this.#touched.clear();
  }

  /**
   * The digest of all tables except those in `without`, in 32 bytes. Tables without rows do not count, so adding a
   * table changes nothing.
   */
  total(without: readonly string[] = []): Buffer {
    const hash = createHash("sha256");
    for (const [table, sum] of this.tables()) if (!without.includes(table)) hash.update(`${table}\n${sum}\n`);
    return hash.digest();
  }

  /** The sum over each table's buckets as 16 hex digits, sorted by name; tables without rows are left out. */
  tables(): [table: string, sum: string][] {
    const totals = [...this.#sums.keys()].map((table): [string, string] => [table, this.#totalOf(table)]);
    return totals.filter(([, sum]) => sum !== NO_ROWS).sort((a, b) => (a[0] < b[0] ? -1 : 1));
  }

  /** The sums of a table's buckets, 16 hex digits each. Comparing them shows where two tables differ. */
  buckets(table: string): string[] {
    return Array.from(this.#sums.get(table) ?? new BigUint64Array(BUCKETS), sumText);
  }

  /** The sums of buckets that have rows, by number. */
  bucketsWithRows(table: string): Record<number, string> {
    return Object.fromEntries([...this.buckets(table).entries()].filter(([, sum]) => /[^0]/.test(sum)));
  }

  /** Repairs a bucket with `found`, the sum of its actual rows. Returns false if its sum is no longer `expected`. */
  replaceSumIfUnchanged(table: string, bucket: number, expected: string, found: string): boolean {
    const sums = this.#sumsOf(table);
    if (sumText(sums[bucket] ?? 0n) !== expected) return false;
    sums[bucket] = BigInt(`0x${found}`);
    this.#touched.add(table);
    return true;
  }

  #totalOf(table: string): string {
    const isTouched = this.#touched.has(table);
    const cachedTotal = isTouched ? undefined : this.#totals.get(table);
    if (cachedTotal !== undefined) return cachedTotal;
    const sums = this.#sumsOf(table);
    const hasRows = sums.some((sum) => sum !== 0n);
    const total = hasRows ? sumText(sums.reduce((all, sum) => all + sum, 0n)) : NO_ROWS;
    if (!isTouched) this.#totals.set(table, total);
    return total;
  }

  #sumsOf(table: string): BigUint64Array {
    let sums = this.#sums.get(table);
    if (sums === undefined) {
      sums = new BigUint64Array(BUCKETS);
      this.#sums.set(table, sums);
    }
    return sums;
  }
}

/** Adds a row's hash to the sum of its bucket; the array wraps at 64 bits. */
export function addHash(sums: BigUint64Array, key: Uint8Array, hash: bigint): void {
  const bucket = bucketOf(key);
  sums[bucket] = (sums[bucket] as bigint) + hash;
}

export function sumText(sum: bigint): string {
  return BigInt.asUintN(64, sum).toString(16).padStart(16, "0");
}

/** Assigns an encoded key to its bucket, using the FNV-1a hash. */
export function bucketOf(key: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x01000193);
  return (hash ^ (hash >>> 16)) & (BUCKETS - 1);
}

/** The format is little-endian, like the memory of nearly every host, which saves converting each sum. */
function sumsBytes(sums: BigUint64Array): Buffer {
  const bytes = Buffer.from(sums.buffer, sums.byteOffset, sums.byteLength);
  return endianness() === "LE" ? bytes : Buffer.from(bytes).swap64();
}
