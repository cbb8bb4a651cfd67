/**
 * Simple in-memory store, so that whole clusters can be explored. It passes `store-suite.ts`: it answers from its rows,
 * forgets deletions, has hash chains, keeps the members' list, and can lose what was not synced to disk.
 */
import {
  AppError,
  type ApplyOutcome,
  ByteReader,
  ByteWriter,
  type Change,
  type ClusterId,
  compareStamps,
  type DbId,
  type EmptyVersions,
  type PurgeRecord,
  greatestHeads,
  hash32,
  type Heads,
  HeldTable,
  heldVersions,
  type Hlc,
  HlcClock,
  withVersions,
  type Holdings,
  holds,
  holdsUpTo,
  must,
  type NodeId,
  type OriginId,
  originId,
  type Range,
  Ranges,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import type { ChainsPort, MergesPort, DeletionsPort, MembersPort, DatabasePort } from "../ports.ts";
import {
  changedRow,
  decodeRows,
  encodeRows,
  type ModelDisk,
  type ModelOrigin,
  type ModelRow,
  MODEL_TABLES,
  nextChain,
  placeOf,
  changesRow,
  type RowChange,
  rowChangeOf,
  UNKNOWN,
} from "./model-rows.ts";
import { Chains, Merges, Deletions, type Enlisted, enlistedIn, Members, NO_MEMBERS } from "./model-views.ts";

export const cluster: ClusterId = { name: "iad", generation: 1 };
export const idOf = (n: number): NodeId => n.toString(16).padStart(32, "0");
export const originOf = (n: number): OriginId => idOf(n) + "0".repeat(16);

export interface ModelOptions {
  /** The disk that the process finds. Undefined for a new one. */
  readonly disk?: ModelDisk;
  /** Returns the id of a new database, and of each renewed one. */
  readonly newDbId?: () => DbId;
  /** Members enlist themselves and can be evicted. Otherwise no member is enlisted, unless a test says so. */
  readonly isEnlisting?: boolean;
}

/** Rows in one piece of a snapshot. */
const PIECE_ROWS = 1;

/**
 * One register per key, in which the greatest stamp wins. There is one table `t` with the columns `id` and `value`, and
 * the members' table.
 */
export class ModelDatabase implements DatabasePort {
  readonly cluster = cluster;
  readonly node: NodeId;
  /** Every row ever written, by table and key. Deleted rows have no text. */
  places: Map<string, ModelRow>;
  log: Map<string, readonly string[]>;
  origins: Map<OriginId, ModelOrigin>;
  forgotten: Heads;
  horizon: Hlc;
  settled: Heads;
  /** The rows of the peer that is being merged. */
  marks = new Set<string>();
  forks: Heads;
  isDurable = false;
  /** All calls of `noteStable`. */
  readonly stable: { heads: Heads; before: Hlc }[] = [];
  readonly applied: Change[] = [];
  failure: AppError | undefined;
  /** Simulates a change that is held but could not be applied. */
  isQuarantining = false;
  /** Requires changes in order and only once, as the agent delivers them. */
  isStrict = true;
  members: MembersPort;
  synced: ModelDisk;
  #db: DbId;
  #chains: Map<number, bigint>;
  readonly #newDbId: () => DbId;
  readonly #recent = new Map<string, Change>();
  readonly #clock = new HlcClock();
  readonly held = new HeldTable();
  #digest: string | undefined;

  constructor(node: number, { disk, newDbId = () => "0".repeat(16), isEnlisting = false }: ModelOptions = {}) {
    this.node = idOf(node);
    this.#newDbId = newDbId;
    this.#db = disk === undefined || disk.db === "" ? newDbId() : disk.db;
    this.places = new Map(disk?.rows);
    this.log = new Map(disk?.log);
    this.origins = new Map(disk?.origins);
    for (const [origin, { holding }] of this.origins) this.held.set(origin, holding);
    this.forgotten = disk?.collected ?? new Map();
    this.horizon = disk?.horizon ?? 0n;
    this.settled = disk?.settled ?? new Map();
    this.forks = disk?.forks ?? new Map();
    this.#chains = new Map(disk?.db === "" ? undefined : disk?.chains);
    this.#clock.observe(this.horizon);
    for (const { hlc } of this.origins.values()) this.#clock.observe(hlc);
    this.members = isEnlisting ? new Members(this) : NO_MEMBERS;
    this.synced = this.disk();
  }

  /** The id for the next renewal of this database. */
  protected nextDbId(): DbId {
    return this.#newDbId();
  }

  get origin(): OriginId {
    return originId(this.node, this.#db);
  }

  /** The live rows of `t`, by id. */
  get rows(): Map<string, ModelRow & { readonly text: string }> {
    return new Map(
      [...this.places].flatMap(([place, row]) =>
        place.startsWith("t/") && row.text !== undefined ? [[place.slice(2), { ...row, text: row.text }]] : [],
      ),
    );
  }

  get deletions(): DeletionsPort {
    return new Deletions(this);
  }

  /** Overridden by tests that check in which order changes were applied. */
  protected noteApplied(change: Change): void {
    this.applied.push(change);
  }

  noteStable(heads: Heads, before: Hlc): void {
    this.stable.push({ heads, before });
  }

  disk(): ModelDisk {
    const { forgotten: collected, horizon, settled, forks } = this;
    const rows = new Map(this.places);
    const [log, origins, chains] = [new Map(this.log), new Map(this.origins), new Map(this.#chains)];
    return Object.freeze({ db: this.#db, rows, log, origins, collected, horizon, settled, chains, forks });
  }

  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    if (this.failure !== undefined) throw this.failure;
    const outcomes = writes.map((write): WriteOutcome => {
      if (write.kind !== "rows") return { ok: false, error: new AppError("sql-error", "no SQL here") };
      if (write.rows.some(({ table }) => !MODEL_TABLES.includes(table))) {
        return { ok: false, error: new AppError("table-unknown", "no such table") };
      }
      const latest = new Map(write.rows.map((row) => [placeOf(row), row]));
      const news = [...latest].filter(([place, row]) => changesRow(this.places.get(place), row));
      if (news.length === 0) return { ok: true, rowsAffected: [0], change: undefined, rows: [] };
      for (const [, { stamp }] of news) this.#clock.observe(stamp?.hlc ?? 0n);
      const hlc = this.#clock.tick(wallMs);
      const change = this.#issue(
        news.map(([place, row]) => rowChangeOf(place, this.places.get(place), row, hlc)),
        hlc,
      );
      return { ok: true, rowsAffected: [news.length], change, rows: news.map(([, row]) => changedRow(row)) };
    });
    this.makeDurable();
    return outcomes;
  }

  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome {
    if (this.failure !== undefined) throw this.failure;
    const forked: Change[] = [];
    let applied = 0;
    for (const change of changes) {
      const { origin, version, hlc, chain } = change;
      const { holding, link: before } = this.known(origin);
      if (!this.isStrict && holds(holding, version)) continue;
      const next = holding.head + 1;
      const isEmptyBefore = empties.some((it) => it.origin === origin && it.versions.has(next));
      if (this.isStrict && version !== next && !isEmptyBefore) throw new Error(`out of order: ${version}, not ${next}`);
      this.noteApplied(change);
      this.#join(change);
      if (before === undefined || before.version < version) {
        const isNext = before?.version === version - 1;
        if (isNext && chain !== undefined && nextChain(before.chain, change) !== chain) forked.push(change);
        this.alter(origin, { link: chain === undefined ? undefined : { version, chain } });
      }
      this.#hold(origin, Ranges.of(version, version), hlc);
      this.#recent.set(`${origin}:${version}`, change);
      applied++;
    }
    for (const { origin, versions } of empties) {
      this.#hold(origin, versions);
      if (!versions.isEmpty) this.alter(origin, { link: undefined });
    }
    this.#addDependencies(dependencies);
    this.isDurable = false;
    return { applied, quarantined: [], forked, rows: [], conflicts: [] };
  }

  /** Rows in the order of table and key, live ones before deleted ones. */
  snapshot(after: Uint8Array | undefined): { changes: Change[]; next: Uint8Array | undefined } {
    const all = [...this.places].map(([place, { text }]) => `${text === undefined ? "b" : "a"}${place}`).sort();
    const last = after === undefined ? "" : new ByteReader(after).text(1 << 20);
    const from = all.findIndex((it) => it > last);
    const piece = from < 0 ? [] : all.slice(from, from + PIECE_ROWS);
    const changes = piece.map((it) => {
      const place = it.slice(1);
      const row = must(this.places.get(place), "a row");
      const { origin, version, hlc } = row;
      return { origin, version, hlc, body: encodeRows([{ place, ...row }]) };
    });
    const isLast = from < 0 || from + PIECE_ROWS >= all.length;
    return { changes, next: isLast ? undefined : new ByteWriter().text(must(piece.at(-1), "a row")).done() };
  }

  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome {
    if (this.failure !== undefined) throw this.failure;
    this.#addDependencies(dependencies);
    for (const change of changes) {
      this.#join(change);
      const { hlc } = this.known(change.origin);
      this.alter(change.origin, { hlc: change.hlc > hlc ? change.hlc : hlc });
    }
    this.isDurable = false;
    return { applied: changes.length, quarantined: [], forked: [], rows: [], conflicts: [] };
  }

  /** Reads versions back from rows: only rows that no later version has overwritten. */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    lookups = { left: Infinity },
  ): { changes: Change[]; empty: Ranges } {
    const held = wanted.intersect(heldVersions(this.known(origin).holding));
    const changes: Change[] = [];
    const empty: Range[] = [];
    let bytes = 0;
    for (const [low, high] of held.spans) {
      for (let version = low; version <= high && bytes < bytesMax && lookups.left > 0; version++, lookups.left--) {
        const change = this.#readBack(origin, version);
        if (change === undefined) empty.push([version, version]);
        else changes.push(change);
        bytes += change?.body.length ?? 0;
      }
    }
    return { changes, empty: Ranges.from(empty) };
  }

  holdings(): Holdings {
    return this.held.all();
  }

  quarantinedIn(_origin?: OriginId): Ranges {
    return Ranges.empty;
  }

  highWater(): Hlc {
    return this.#clock.high;
  }

  get isComplete(): boolean {
    return [...this.origins.values()].every(({ holding, dependsUpTo }) => holdsUpTo(holding, dependsUpTo));
  }

  dependencies(): Heads {
    const latest = ({ holding, dependsUpTo }: ModelOrigin): number => Math.max(holding.head, dependsUpTo);
    return new Map([...this.origins].map(([origin, known]) => [origin, latest(known)]));
  }

  renew(): void {
    this.#db = this.nextDbId();
    this.#chains = new Map();
    this.makeDurable();
  }

  get lineage(): DatabasePort["lineage"] {
    return { hasMoved: false, forks: this.forks, setForks: (forks) => void (this.forks = forks) };
  }

  get chains(): ChainsPort {
    return new Chains(this, this.#chains);
  }

  makeDurable(): void {
    this.isDurable = true;
    this.synced = this.disk();
  }

  comparableDigest(): string | undefined {
    return this.isQuarantining || !this.isComplete ? undefined : this.digest();
  }

  digest(): string {
    const living = [...this.places].filter(([, { text }]) => text !== undefined);
    this.#digest ??= hash32(
      living
        .map(([place, it]) => `${place}=${it.text}@${it.epoch}/${it.hlc}/${it.origin}/${it.version}`)
        .sort()
        .join(),
    )
      .toString(16)
      .padStart(64, "0");
    return this.#digest;
  }

  /** Simulates a row changed by a damaged disk. */
  damage(id: string, text: string): void {
    const row = must(this.places.get(`t/${id}`), "a row to damage");
    this.put(`t/${id}`, { ...row, text });
  }

  /** Simulates versions that were written once and overwritten since. */
  forget(origin: OriginId, versions: Ranges): void {
    this.#hold(origin, versions);
  }

  known(origin: OriginId): ModelOrigin {
    return this.origins.get(origin) ?? UNKNOWN;
  }

  alter(origin: OriginId, what: Partial<ModelOrigin>): void {
    this.origins.set(origin, { ...this.known(origin), ...what });
    this.held.set(origin, this.known(origin).holding);
  }

  /** Undefined removes the row, including its tombstone. */
  put(place: string, row: ModelRow | undefined): void {
    if (row === undefined) this.places.delete(place);
    else this.places.set(place, row);
    this.#digest = undefined;
  }

  enlisted(node: NodeId): Enlisted | undefined {
    return enlistedIn(this.places, node);
  }

  get merges(): MergesPort {
    return new Merges(this);
  }

  noteForgotten({ heads, horizon, settled }: PurgeRecord): void {
    this.forgotten = greatestHeads(this.forgotten, heads);
    this.settled = greatestHeads(this.settled, settled);
    if (horizon > this.horizon) this.horizon = horizon;
    this.#clock.observe(horizon);
  }

  #issue(rows: readonly RowChange[], hlc: Hlc): Change {
    const { holding, link } = this.known(this.origin);
    const version = holding.head + 1;
    const bare = { origin: this.origin, version, hlc, body: encodeRows(rows) };
    const chain = link && nextChain(link.chain, bare);
    const change = chain === undefined ? bare : { ...bare, chain };
    this.#join(change);
    this.#hold(this.origin, Ranges.of(version, version), hlc);
    this.alter(this.origin, { link: chain === undefined ? undefined : { version, chain } });
    if (chain !== undefined) this.#chains.set(version, chain);
    this.#recent.set(`${this.origin}:${version}`, change);
    return change;
  }

  #readBack(origin: OriginId, version: number): Change | undefined {
    const id = `${origin}:${version}`;
    const rows = (this.log.get(id) ?? []).flatMap((place) => {
      const row = this.places.get(place);
      return row?.origin === origin && row.version === version ? [{ place, ...row }] : [];
    });
    if (rows.length === 0) return undefined;
    const recent = this.#recent.get(id);
    if (recent !== undefined && decodeRows(recent.body).length === rows.length) return recent;
    return {
      origin,
      version,
      hlc: rows.reduce((high, { hlc }) => (hlc > high ? hlc : high), 0n),
      body: encodeRows(rows),
    };
  }

  #join({ origin, version, hlc: changeHlc, body }: Change): void {
    const places: string[] = [];
    for (const { place, epoch, hlc, text } of decodeRows(body)) {
      const stamp = { epoch, hlc, origin, version };
      const last = this.places.get(place);
      if (last !== undefined && compareStamps(stamp, last) <= 0) continue;
      this.put(place, { ...stamp, text });
      places.push(place);
      this.#clock.observe(hlc);
    }
    const id = `${origin}:${version}`;
    this.log.set(id, [...new Set([...(this.log.get(id) ?? []), ...places])]);
    this.#clock.observe(changeHlc);
  }

  #hold(origin: OriginId, versions: Ranges, hlc: Hlc = 0n): void {
    const known = this.known(origin);
    this.alter(origin, { holding: withVersions(known.holding, versions), hlc: hlc > known.hlc ? hlc : known.hlc });
  }

  #addDependencies(dependencies: Heads): void {
    for (const [origin, head] of dependencies) {
      const known = this.known(origin);
      if (head > known.dependsUpTo && !holdsUpTo(known.holding, head)) this.alter(origin, { dependsUpTo: head });
    }
  }
}
