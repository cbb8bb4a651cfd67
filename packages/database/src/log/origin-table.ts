/**
 * Reads and writes the table `_patina_origins` for `Origins`, which mirrors it in memory. The table has a row for each
 * origin (the id under which one database writes), which says which of its versions (transactions) have been applied.
 */
import { type Hlc, type Holding, NO_HOLDING, type OriginId, Ranges } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { FIRST_LINK, type Link } from "./hash-chain.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";

export interface OriginState {
  /** A small local number, which rows store in place of the long id. */
  readonly index: number;
  readonly origin: OriginId;
  /** The applied versions: all up to `head`, except for the `gaps`. */
  holding: Holding;
  /**
   * The replica is incomplete until it holds this origin's versions up to this one, because a peer may have omitted
   * rows that those versions had overwritten.
   */
  dependsOn: number;
  /** A running hash of the origin's versions, which reveals clones. Undefined if the latest arrived without a hash. */
  link: Link | undefined;
  /** The origin's latest timestamp. After a restart, the local clock continues above it. */
  hlc: Hlc;
}

const INSERT = new SharedStatement(
  "INSERT INTO _patina_origins (origin, head, gaps, owed, hlc, linked, chain) VALUES (?, 0, '', 0, 0, 0, 0)",
);
const UPDATE = new SharedStatement(
  "UPDATE _patina_origins SET head = ?, gaps = ?, owed = ?, hlc = ?, linked = ?, chain = ? WHERE idx = ?",
);

/** `owed` stores `OriginState.dependsOn`, while `linked` and `chain` store the version and the hash of its `link`. */
const COLUMNS = "idx, origin, head, gaps, owed, hlc, linked, chain";
const READ = new SharedStatement(`SELECT ${COLUMNS} FROM _patina_origins WHERE origin = ?`, (it) =>
  it.raw().safeIntegers(true),
);

type Stored = [
  idx: bigint,
  origin: string,
  head: bigint,
  gaps: string,
  owed: bigint,
  hlc: bigint,
  linked: bigint | null,
  chain: bigint,
];

export function readAllOrigins(db: Database): OriginState[] {
  const statement = db.prepare(`SELECT ${COLUMNS} FROM _patina_origins ORDER BY idx`);
  return (statement.raw().safeIntegers(true).all() as Stored[]).map(originStateOf);
}

export function readOrigin(db: Database, origin: OriginId): OriginState | undefined {
  const row = READ.on(db).get(origin) as Stored | undefined;
  return row && originStateOf(row);
}

/** Adds an origin without any versions. SQLite assigns its index. */
export function insertOrigin(db: Database, origin: OriginId): OriginState {
  const { lastInsertRowid } = INSERT.on(db).run(origin);
  return { index: Number(lastInsertRowid), origin, holding: NO_HOLDING, dependsOn: 0, hlc: 0n, link: FIRST_LINK };
}

export function updateOrigins(db: Database, states: Iterable<OriginState>): void {
  const statement = UPDATE.on(db);
  for (const { holding, dependsOn, hlc, link, index } of states) {
    const chain = BigInt.asIntN(64, link?.chain ?? 0n); // SQLite's integers are signed.
    statement.run(holding.head, holding.gaps.toString(), dependsOn, hlc, link?.version ?? null, chain, index);
  }
}

function originStateOf([index, origin, head, gaps, dependsOn, hlc, linked, chain]: Stored): OriginState {
  const holding = { head: Number(head), gaps: Ranges.parse(gaps) };
  const link = linked === null ? undefined : { version: Number(linked), chain: BigInt.asUintN(64, chain) };
  return { index: Number(index), origin, holding, dependsOn: Number(dependsOn), hlc, link };
}
