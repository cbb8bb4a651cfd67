/** The model store's members, merges and forgotten deletions. */
import {
  type Change,
  type ChangedRow,
  type DbId,
  type PurgeRecord,
  type Heads,
  heldVersions,
  type Hlc,
  withVersions,
  holds,
  type NodeId,
  type OriginId,
  originId,
  originNode,
  type Ranges,
  type RowWrite,
} from "@patina/base";
import type { ChainsPort, DatabasePort, Departure, MergesPort, DeletionsPort, MembersPort } from "../ports.ts";
import { decodeRows, MEMBERS_TABLE, type ModelOrigin, type ModelRow } from "./model-rows.ts";

/** The state that the views share with their database. */
interface ModelState extends Pick<DatabasePort, "origin" | "apply" | "makeDurable"> {
  readonly node: NodeId;
  readonly places: ReadonlyMap<string, ModelRow>;
  readonly log: ReadonlyMap<string, readonly string[]>;
  readonly forgotten: Heads;
  readonly horizon: Hlc;
  readonly settled: Heads;
  marks: Set<string>;
  known(origin: OriginId): ModelOrigin;
  alter(origin: OriginId, what: Partial<ModelOrigin>): void;
  put(place: string, row: ModelRow | undefined): void;
  enlisted(node: NodeId): Enlisted | undefined;
  noteStable(heads: Heads, before: Hlc): void;
  noteForgotten(purge: PurgeRecord): void;
}

export const NO_MEMBERS: MembersPort = {
  roster: () => [],
  copies: () => [],
  isSelfEvicted: false,
  isNodeEvicted: () => false,
  voters: () => [],
  evicted: () => [],
  departure: () => undefined,
  enlistment: () => undefined,
  eviction: () => undefined,
  departing: (node, how) => ({ table: MEMBERS_TABLE, values: { node: `${node}/gone`, db: how ?? "", evicted: 1n } }),
};

export interface Enlisted {
  readonly db: DbId;
  readonly evicted: bigint;
  readonly hlc: Hlc;
}

/** The explorer asks for the same few nodes millions of times. */
const PLACES = new Map<string, string>();

export function enlistedIn(places: ReadonlyMap<string, ModelRow>, node: NodeId): Enlisted | undefined {
  let place = PLACES.get(node);
  if (place === undefined) PLACES.set(node, (place = `${MEMBERS_TABLE}/${node}`));
  const row = places.get(place);
  if (row?.text === undefined) return undefined;
  return { db: row.text.slice(0, -2), evicted: row.text.endsWith("0") ? 0n : 1n, hlc: row.hlc };
}

export class Members implements MembersPort {
  readonly #database: ModelState;

  constructor(database: ModelState) {
    this.#database = database;
  }

  roster(): NodeId[] {
    return this.#nodes().filter((node) => this.#isEnlisted(node));
  }

  voters(): NodeId[] {
    return this.roster().filter((node) => this.departure(node) === undefined);
  }

  evicted(): NodeId[] {
    return this.#nodes().filter((node) => !this.#isEnlisted(node));
  }

  departure(node: NodeId): ReturnType<MembersPort["departure"]> {
    const row = this.#database.enlisted(`${node}/gone`);
    return row?.db === "left" || row?.db === "dead" ? { how: row.db, hlc: row.hlc } : undefined;
  }

  departing(node: NodeId, how: Departure | undefined): RowWrite {
    return NO_MEMBERS.departing(node, how);
  }

  #nodes(): NodeId[] {
    const places = [...this.#database.places.keys()].filter(
      (it) => it.startsWith(MEMBERS_TABLE) && !it.endsWith("/gone"),
    );
    return places.map((place) => place.slice(MEMBERS_TABLE.length + 1)).sort();
  }

  copies(): readonly OriginId[] {
    return this.roster().map((node) => originId(node, this.#database.enlisted(node)?.db ?? ""));
  }

  get isSelfEvicted(): boolean {
    return this.isEvicted(originNode(this.#database.origin), this.#database.origin);
  }

  isNodeEvicted(node: NodeId): boolean {
    return (this.#database.enlisted(node)?.evicted ?? 0n) > 0n;
  }

  isEvicted(node: NodeId, origin: OriginId): boolean {
    return this.isNodeEvicted(node) && origin === originId(node, this.#database.enlisted(node)?.db ?? "");
  }

  enlistment(): RowWrite | undefined {
    const { node, origin } = this.#database;
    const known = this.#database.enlisted(node);
    const isListed = known !== undefined && originId(node, known.db) === origin;
    return isListed ? undefined : this.#write(node, origin.slice(node.length), 0n);
  }

  eviction(node: NodeId): RowWrite | undefined {
    const known = this.#database.enlisted(node);
    return known === undefined || known.evicted > 0n ? undefined : this.#write(node, known.db, 1n);
  }

  #isEnlisted(node: NodeId): boolean {
    return this.#database.enlisted(node)?.evicted === 0n;
  }

  #write(node: NodeId, db: DbId, evicted: bigint): RowWrite {
    return { table: MEMBERS_TABLE, values: { node, db, evicted } };
  }
}

export class Merges implements MergesPort {
  readonly #database: ModelState;

  constructor(database: ModelState) {
    this.#database = database;
  }

  hasAllRows(): boolean {
    return true;
  }

  reset(): void {
    this.#database.marks = new Set();
  }

  mark(changes: readonly Change[]): void {
    for (const { origin, version, body } of changes) {
      for (const { place } of decodeRows(body)) this.#database.marks.add(`${place}@${origin}:${version}`);
    }
  }

  sweep(versions: ReadonlyMap<OriginId, Ranges>, horizon: Hlc): ReturnType<MergesPort["sweep"]> {
    const rows: ChangedRow[] = [];
    for (const [place, { text, origin, version, hlc }] of this.#database.places) {
      if (text === undefined || hlc > horizon || versions.get(origin)?.has(version) !== true) continue;
      if (this.#database.marks.has(`${place}@${origin}:${version}`) || !place.startsWith("t/")) continue;
      this.#database.put(place, undefined);
      rows.push({ table: "t", key: [place.slice(2)], kind: "delete", appBefore: undefined, app: undefined });
    }
    return { rows, isDone: true };
  }

  finish(held: ReadonlyMap<OriginId, Ranges>, forgetting: PurgeRecord | undefined): void {
    const database = this.#database;
    const lacking = [...held].map(([origin, all]) => ({
      origin,
      versions: all.subtract(heldVersions(database.known(origin).holding)),
    }));
    database.apply([], lacking, new Map());
    if (forgetting !== undefined) database.noteForgotten(forgetting);
  }

  giveUp(origins: readonly OriginId[]): boolean {
    for (const origin of origins) {
      const { holding } = this.#database.known(origin);
      this.#database.alter(origin, { holding: withVersions(holding, holding.gaps), dependsUpTo: 0 });
    }
    this.#database.makeDurable();
    return unheldPlaces(this.#database).length > 0;
  }
}

/** Rows that a merge has brought without their version. */
function unheldPlaces(database: ModelState): string[] {
  return [...database.log].flatMap(([id, places]) => {
    const [origin = "", version] = id.split(":");
    return holds(database.known(origin).holding, Number(version)) ? [] : places;
  });
}

export class Deletions implements DeletionsPort {
  readonly #database: ModelState;

  constructor(database: ModelState) {
    this.#database = database;
  }

  startPurge(heads: Heads, before: Hlc, _beforeIfMany: Hlc, settled = heads): void {
    this.#database.noteStable(heads, before);
    for (const [place, { text, origin, version, hlc }] of this.#database.places) {
      if (text !== undefined || hlc >= before || version > (heads.get(origin) ?? 0)) continue;
      if (unheldPlaces(this.#database).includes(place)) continue;
      this.#database.put(place, undefined);
      this.#database.noteForgotten({
        heads: new Map([[origin, version]]),
        horizon: hlc,
        settled,
      });
    }
  }

  /** This store has no limit for tombstones. Unless a test says otherwise, it takes the case in which members hurry. */
  areMany = (): boolean => true;

  /** This store forgets only within `noteStable`. */
  pause(): void {}

  latestPurgedVersions(): Heads {
    return this.#database.forgotten;
  }

  get horizon(): Hlc {
    return this.#database.horizon;
  }

  versionsHeldAtPurge(): Heads {
    return this.#database.settled;
  }

  noteCaughtUp(): void {}
}

export class Chains implements ChainsPort {
  readonly #database: ModelState;
  readonly #own: ReadonlyMap<number, bigint>;

  constructor(database: ModelState, own: ReadonlyMap<number, bigint>) {
    this.#database = database;
    this.#own = own;
  }

  latest(origin: OriginId): { version: number; chain: bigint } | undefined {
    const { link } = this.#database.known(origin);
    return link?.version === 0 ? undefined : link;
  }

  own(version: number): bigint | undefined {
    return this.#own.get(version);
  }
}
