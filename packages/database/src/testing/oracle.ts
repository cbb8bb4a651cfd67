/**
 * The oracle: what a store must show. It decodes changes a second time, by the description of the format alone, and
 * keeps the greatest stamp of each key. It uses none of the store's own code for decoding, comparing or merging.
 */
import { ByteReader, type Change, type OriginId, readValue, type SqlValue } from "@patina/base";

/** One row of a change. Without `cells` it is a tombstone. Columns at their default are left out. */
export interface OracleRow {
  readonly table: string;
  readonly key: readonly SqlValue[];
  readonly stamp: readonly [epoch: number, hlc: bigint, origin: OriginId, version: number];
  readonly cells: ReadonlyMap<string, SqlValue> | undefined;
  /** For a tombstone, the last owner. */
  readonly owner?: string;
  /** The stamp of the state that its epoch replaced, without the epoch, which is the one before. */
  readonly cut?: readonly [hlc: bigint, origin: OriginId, version: number];
  /** Its cells could not be read, which matters only if it wins. */
  readonly isUnreadable?: true;
}

const TOMBSTONE = 1;
const OWN_HLC = 2;
const APP = 4;
const OWNER = 8;
const CUT = 16;
const ORIGIN_DIGITS = 48;
const BYTES_MAX = 1 << 24;

/** The rows of a change's body. Throws the reader's errors if the bytes do not follow the format. */
export function readBody({ origin, version, hlc, body }: Change): OracleRow[] {
  const reader = new ByteReader(body);
  const rows: OracleRow[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const flags = reader.u8();
    const epoch = reader.varint();
    const own = (flags & OWN_HLC) === 0 ? hlc : reader.u64();
    const table = reader.text(BYTES_MAX);
    const keyReader = new ByteReader(reader.bytes(BYTES_MAX));
    const key: SqlValue[] = [];
    while (!keyReader.isAtEnd) key.push(readValue(keyReader, BYTES_MAX));
    const state = (flags & TOMBSTONE) === 0 ? reader.bytes(BYTES_MAX) : undefined;
    if ((flags & APP) !== 0) reader.text(BYTES_MAX);
    const owner = (flags & OWNER) === 0 ? {} : { owner: reader.text(BYTES_MAX) };
    const cut = (flags & CUT) === 0 ? {} : { cut: [reader.u64(), reader.hex(ORIGIN_DIGITS), reader.varint()] as const };
    rows.push({ table, key, stamp: [epoch, own, origin, version], ...readState(state), ...owner, ...cut });
  }
  if (!reader.isAtEnd) throw new Error("bytes after the last row");
  return rows;
}

function readState(state: Uint8Array | undefined): Pick<OracleRow, "cells" | "isUnreadable"> {
  if (state === undefined) return { cells: undefined };
  const reader = new ByteReader(state);
  try {
    const cells = readCells(reader);
    return reader.isAtEnd ? { cells } : { cells, isUnreadable: true };
  } catch {
    return { cells: new Map(), isUnreadable: true };
  }
}

function readCells(reader: ByteReader): Map<string, SqlValue> {
  const cells = new Map<string, SqlValue>();
  for (let left = reader.varint(); left > 0; left--) cells.set(reader.text(BYTES_MAX), readValue(reader, BYTES_MAX));
  return cells;
}

/** A value as text that shows its type: 1, 1.0, '1' and x'31' are four values. */
export function textOf(value: SqlValue | undefined): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "bigint") return `i${value}`;
  if (typeof value === "number") return Object.is(value, -0) ? "r-0" : `r${value}`;
  return typeof value === "string" ? JSON.stringify(value) : `x${Buffer.from(value).toString("hex")}`;
}

export function idOf(row: { readonly table: string; readonly key: readonly SqlValue[] }): string {
  return `${row.table}(${row.key.map(textOf).join(",")})`;
}

export function isGreater(a: OracleRow["stamp"], b: OracleRow["stamp"]): boolean {
  for (let i = 0; i < a.length; i++) {
    const [x, y] = [a[i] as string, b[i] as string]; // Numbers compare alike, so only their types must match.
    if (x !== y) return x > y;
  }
  return false;
}

/** What one store has applied: its held versions, and for each key the row with the greatest stamp. */
export class Oracle {
  readonly winners = new Map<string, OracleRow>();
  readonly held = new Map<OriginId, Set<number>>();
  /** By origin, the version that the state depends on. */
  readonly dependsOn = new Map<OriginId, number>();
  /** The greatest stamp issued or applied. */
  high = 0n;

  clone(): Oracle {
    const copy = new Oracle();
    for (const [id, row] of this.winners) copy.winners.set(id, row);
    for (const [origin, versions] of this.held) copy.held.set(origin, new Set(versions));
    for (const [origin, head] of this.dependsOn) copy.dependsOn.set(origin, head);
    copy.high = this.high;
    return copy;
  }

  holds(origin: OriginId, version: number): boolean {
    return this.held.get(origin)?.has(version) === true;
  }

  hold(origin: OriginId, version: number): void {
    const versions = this.held.get(origin);
    if (versions === undefined) this.held.set(origin, new Set([version]));
    else versions.add(version);
  }

  /** Merges a change once. Returns the rows that won. */
  apply(change: Change): OracleRow[] {
    if (this.holds(change.origin, change.version)) return [];
    this.hold(change.origin, change.version);
    if (change.hlc > this.high) this.high = change.hlc;
    return readBody(change).filter((row) => this.join(row));
  }

  join(row: OracleRow): boolean {
    const last = this.winners.get(idOf(row));
    if (last !== undefined && !isGreater(row.stamp, last.stamp)) return false;
    if (row.isUnreadable) throw new Error(`a row that cannot be read has won: ${idOf(row)}`);
    this.winners.set(idOf(row), row);
    return true;
  }

  dependOn(origin: OriginId, head: number): void {
    if (head > (this.dependsOn.get(origin) ?? 0)) this.dependsOn.set(origin, head);
  }

  /** By origin, the last version that is held or that the state depends on. */
  dependencies(): Map<OriginId, number> {
    const dependencies = new Map(this.dependsOn);
    for (const [origin, versions] of this.held) {
      dependencies.set(origin, Math.max(dependencies.get(origin) ?? 0, ...versions));
    }
    return dependencies;
  }

  get isComplete(): boolean {
    return [...this.dependsOn].every(([origin, head]) => {
      for (let version = 1; version <= head; version++) if (!this.holds(origin, version)) return false;
      return true;
    });
  }

  /** All held versions as one text. */
  heldText(): string {
    const texts = [...this.held].map(([origin, versions]) => `${origin}:${[...versions].sort((a, b) => a - b).join()}`);
    return texts.sort().join(" ");
  }

  /** The live rows with their stamps as one text. Two states are equal if these texts are. */
  stateText(fill: (row: OracleRow) => string): string {
    const live = [...this.winners.values()].filter(({ cells }) => cells !== undefined);
    return live
      .map((row) => `${idOf(row)}@${row.stamp.join("/")}=${fill(row)}`)
      .sort()
      .join("\n");
  }
}
