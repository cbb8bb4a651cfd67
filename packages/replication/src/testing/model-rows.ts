/** Rows of the model store, and their encoding in a change. */
import {
  ByteReader,
  ByteWriter,
  type Change,
  type ChangedRow,
  type DbId,
  hash32,
  type Heads,
  type Hlc,
  type OriginId,
  Ranges,
  type RowWrite,
  type Stamp,
} from "@patina/base";

export const MEMBERS_TABLE = "_patina_members";
export const MODEL_TABLES: readonly string[] = ["t", MEMBERS_TABLE];

/** `text` is undefined for a deleted row. */
export interface ModelRow extends Stamp {
  readonly text: string | undefined;
}

/** One row in a change. */
export interface RowChange {
  readonly place: string;
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly text: string | undefined;
}

/** Table and key in one string. */
export function placeOf({ table, values }: RowWrite): string {
  return `${table}/${String(table === "t" ? values["id"] : values["node"])}`;
}

function rowOf({ table, values }: RowWrite): string {
  if (table === MEMBERS_TABLE) return `${String(values["db"])} ${String(values["evicted"])}`;
  return typeof values["value"] === "string" ? values["value"] : "";
}

/** Whether the write changes anything, by the same rules as the real store. */
export function changesRow(last: ModelRow | undefined, row: RowWrite): boolean {
  const { stamp, deleted } = row;
  if (stamp !== undefined && last !== undefined && isOlder(stamp, last)) return false;
  const isRecorded = last !== undefined && stamp !== undefined && !isOlder(last, stamp);
  if (deleted !== true) return last?.text !== rowOf(row) || (stamp !== undefined && !isRecorded);
  return last?.text !== undefined || (stamp !== undefined && !isRecorded);
}

export function rowChangeOf(place: string, last: ModelRow | undefined, row: RowWrite, now: Hlc): RowChange {
  const { stamp, deleted } = row;
  const isRepair = stamp !== undefined && last?.epoch === stamp.epoch && last.hlc === stamp.hlc;
  const hlc = stamp ? stamp.hlc + (isRepair ? 1n : 0n) : now;
  return { place, epoch: stamp?.epoch ?? last?.epoch ?? 0, hlc, text: deleted === true ? undefined : rowOf(row) };
}

function isOlder(a: Pick<Stamp, "epoch" | "hlc">, b: Pick<Stamp, "epoch" | "hlc">): boolean {
  return a.epoch !== b.epoch ? a.epoch < b.epoch : a.hlc < b.hlc;
}

export function encodeRows(rows: readonly RowChange[]): Uint8Array {
  const writer = new ByteWriter().varint(rows.length);
  for (const { place, epoch, hlc, text } of rows) {
    writer
      .text(place)
      .varint(epoch)
      .u64(hlc)
      .u8(text === undefined ? 0 : 1)
      .text(text ?? "");
  }
  return writer.done();
}

export function decodeRows(body: Uint8Array): RowChange[] {
  const reader = new ByteReader(body);
  return Array.from({ length: reader.count(body.length) }, () => {
    const [place, epoch, hlc] = [reader.text(body.length), reader.varint(), reader.u64()];
    const isLive = reader.u8() === 1;
    const text = reader.text(body.length);
    return { place, epoch, hlc, text: isLive ? text : undefined };
  });
}

/** The hash of the version that follows `before`. Never 0, which means "unknown". */
export function nextChain(before: bigint, { version, hlc, body }: Pick<Change, "version" | "hlc" | "body">): bigint {
  return BigInt(hash32(`${before}/${version}/${hlc}/${body.join()}`)) + 1n;
}

/** What is known of an origin. Immutable. */
export interface ModelOrigin {
  readonly holding: { readonly head: number; readonly gaps: Ranges };
  readonly dependsUpTo: number;
  readonly hlc: Hlc;
  readonly link: { readonly version: number; readonly chain: bigint } | undefined;
}

export const UNKNOWN: ModelOrigin = {
  holding: { head: 0, gaps: Ranges.empty },
  dependsUpTo: 0,
  hlc: 0n,
  link: { version: 0, chain: 0n },
};

export function changedRow({ table, values, deleted }: RowWrite): ChangedRow {
  return {
    table,
    key: [values["id"] ?? values["node"] ?? null],
    kind: deleted === true ? "delete" : "upsert",
    appBefore: undefined,
    app: undefined,
  };
}

/** Everything that a process finds on its disk. */
export interface ModelDisk {
  /** Empty in a checkpoint, which belongs to no node. */
  readonly db: DbId;
  readonly rows: ReadonlyMap<string, ModelRow>;
  readonly log: ReadonlyMap<string, readonly string[]>;
  readonly origins: ReadonlyMap<OriginId, ModelOrigin>;
  readonly collected: Heads;
  readonly horizon: Hlc;
  readonly settled: Heads;
  readonly forks: Heads;
  readonly chains: ReadonlyMap<number, bigint>;
}
