/** The model store's members, unresolvable dependencies and forgotten deletions. */
import {
  type DbId,
  type Heads,
  type Hlc,
  heldVersions,
  holdAlso,
  holdsUpTo,
  type NodeId,
  type OriginId,
  originId,
  originNode,
  type Range,
  Ranges,
  type RowWrite,
  VERSION_MAX,
} from "@patina/base";
import type { ChainsPort, UnresolvablePort, DeletionsPort, MembersPort } from "../ports.js";
import { MEMBERS_TABLE, type ModelRow } from "./model-rows.js";
import type { ModelStore } from "./model-store.js";

export const NO_MEMBERS: MembersPort = {
  roster: () => [],
  copies: () => [],
  isSelfEvicted: false,
  isNodeEvicted: () => false,
  isEvicted: () => false,
  enlistment: () => undefined,
  eviction: () => undefined,
  repeatEviction: () => undefined,
};

export interface Enlisted {
  readonly db: DbId;
  /** Number of evictions. */
  readonly evicted: bigint;
  readonly hlc: Hlc;
}

export function enlistedIn(places: ReadonlyMap<string, ModelRow>, node: NodeId): Enlisted | undefined {
  const row = places.get(`${MEMBERS_TABLE}/${node}`);
  if (row?.text === undefined) return undefined;
  const [db = "", evicted = "0"] = row.text.split(" ");
  return { db, evicted: BigInt(evicted), hlc: row.hlc };
}

export class Members implements MembersPort {
  readonly #store: ModelStore;

  constructor(store: ModelStore) {
    this.#store = store;
  }

  roster(): NodeId[] {
    const nodes = [...this.#store.places.keys()].filter((place) => place.startsWith(MEMBERS_TABLE));
    return nodes
      .map((place) => place.slice(MEMBERS_TABLE.length + 1))
      .filter((node) => this.#isEnlisted(node))
      .sort();
  }

  copies(): readonly OriginId[] {
    return this.roster().map((node) => originId(node, this.#store.enlisted(node)?.db ?? ""));
  }

  get isSelfEvicted(): boolean {
    return this.isEvicted(originNode(this.#store.origin), this.#store.origin);
  }

  isNodeEvicted(node: NodeId): boolean {
    return (this.#store.enlisted(node)?.evicted ?? 0n) > 0n;
  }

  isEvicted(node: NodeId, origin: OriginId): boolean {
    return this.isNodeEvicted(node) && origin === originId(node, this.#store.enlisted(node)?.db ?? "");
  }

  enlistment(): RowWrite | undefined {
    const { node, origin } = this.#store;
    const known = this.#store.enlisted(node);
    const isListed = known !== undefined && originId(node, known.db) === origin;
    return isListed ? undefined : this.#write(node, origin.slice(node.length), 0n);
  }

  eviction(node: NodeId): RowWrite | undefined {
    const known = this.#store.enlisted(node);
    return known === undefined || known.evicted > 0n ? undefined : this.#write(node, known.db, 1n);
  }

  repeatEviction(node: NodeId): RowWrite | undefined {
    const known = this.#store.enlisted(node);
    return known === undefined || known.evicted === 0n ? undefined : this.#write(node, known.db, known.evicted + 1n);
  }

  #isEnlisted(node: NodeId): boolean {
    return this.#store.enlisted(node)?.evicted === 0n;
  }

  #write(node: NodeId, db: DbId, evicted: bigint): RowWrite {
    return { table: MEMBERS_TABLE, values: { node, db, evicted } };
  }
}

export class Unresolvable implements UnresolvablePort {
  readonly #store: ModelStore;

  constructor(store: ModelStore) {
    this.#store = store;
  }

  list(): OriginId[] {
    this.mark();
    return [...this.#store.origins].flatMap(([origin, { holding, dependsUpTo }]) =>
      dependsUpTo === VERSION_MAX && !holdsUpTo(holding, dependsUpTo) ? [origin] : [],
    );
  }

  joined(origin: OriginId): Ranges {
    const written = [...this.#store.places.values()].filter((row) => row.origin === origin);
    const versions = written.map(({ version }): Range => [version, version]).sort((a, b) => a[0] - b[0]);
    return Ranges.from(versions).subtract(heldVersions(this.#store.known(origin).holding));
  }

  /** Decides like the real store. */
  hasEnded(origin: OriginId): boolean {
    const node = originNode(origin);
    const known = this.#store.enlisted(node);
    if (known === undefined) return false;
    const latest = originId(node, known.db);
    if (origin === latest) return known.evicted > 0n;
    const latestStamp = known.evicted > 0n ? this.#store.known(latest).hlc : 0n;
    const { hlc: stamp, holding } = this.#store.known(origin);
    const isKnown = stamp > 0n || holding.head > 0;
    return isKnown ? stamp < (latestStamp > 0n ? latestStamp : known.hlc) : latest === this.#store.origin;
  }

  settle(settled: readonly { readonly origin: OriginId; readonly versions: Ranges }[]): void {
    for (const { origin, versions } of settled) {
      const holding = holdAlso(this.#store.known(origin).holding, versions);
      this.#store.alter(origin, { holding, dependsUpTo: 0, ...(versions.isEmpty ? {} : { link: undefined }) });
    }
    this.#store.makeDurable();
  }

  mark(): void {
    for (const [origin, { holding, dependsUpTo }] of this.#store.origins) {
      const isOver = holdsUpTo(holding, dependsUpTo) || dependsUpTo === VERSION_MAX || origin === this.#store.origin;
      if (isOver || !this.hasEnded(origin)) continue;
      this.#store.alter(origin, { dependsUpTo: VERSION_MAX });
      this.#store.isDurable = false;
    }
  }
}

export class Deletions implements DeletionsPort {
  readonly #store: ModelStore;

  constructor(store: ModelStore) {
    this.#store = store;
  }

  noteStable(heads: Heads, before: Hlc): void {
    this.#store.noteStable(heads, before);
    const collected = new Map(this.#store.forgotten);
    for (const [place, { text, origin, version, hlc }] of this.#store.places) {
      if (text !== undefined || hlc >= before || version > (heads.get(origin) ?? 0)) continue;
      this.#store.put(place, undefined);
      if (hlc > this.#store.horizon) this.#store.horizon = hlc;
      collected.set(origin, Math.max(version, collected.get(origin) ?? 0));
    }
    this.#store.forgotten = collected;
  }

  forgotten(): Heads {
    return this.#store.forgotten;
  }

  get horizon(): Hlc {
    return this.#store.horizon;
  }

  noteForgotten(heads: Heads, horizon: Hlc): void {
    const collected = new Map(this.#store.forgotten);
    for (const [origin, version] of heads) collected.set(origin, Math.max(version, collected.get(origin) ?? 0));
    this.#store.forgotten = collected;
    if (horizon > this.#store.horizon) this.#store.horizon = horizon;
  }

  hasRowsUpTo(horizon: Hlc): boolean {
    const { origin: own } = this.#store;
    return [...this.#store.places.values()].some(
      ({ text, hlc, origin }) => text !== undefined && hlc <= horizon && origin !== own,
    );
  }

  get baseline(): Heads | undefined {
    return this.#store.baseline;
  }

  noteBaseline(heads: Heads | undefined): void {
    this.#store.baseline = heads;
  }

  get isFromCheckpoint(): boolean {
    return this.#store.isFromCheckpoint;
  }

  noteCaughtUp(): void {
    this.#store.isFromCheckpoint = false;
  }
}

export class Chains implements ChainsPort {
  readonly #store: ModelStore;
  readonly #own: ReadonlyMap<number, bigint>;

  constructor(store: ModelStore, own: ReadonlyMap<number, bigint>) {
    this.#store = store;
    this.#own = own;
  }

  latest(origin: OriginId): { version: number; chain: bigint } | undefined {
    const { link } = this.#store.known(origin);
    return link?.version === 0 ? undefined : link;
  }

  own(version: number): bigint | undefined {
    return this.#own.get(version);
  }
}
