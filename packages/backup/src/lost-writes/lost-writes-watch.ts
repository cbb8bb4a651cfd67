/**
 * Notices that the store has writes which this agent lacks, as after a disk from a snapshot, or after the only member that had them has
 * died. The agent compares its versions with the newest checkpoints before it takes one itself, and then in its turn of the regular
 * check. It only reports: no row changes without an operator.
 */
import {
  authoritiesOf,
  ifReadable,
  includes,
  type LostWrites,
  type Manifest,
  noteLostWrites,
  type ObjectStore,
  readLostWrites,
  readNewestManifests,
  tipsOf,
} from "@patina/checkpoint";
import { HOST_REVOCATIONS, type SqliteStore } from "@patina/database";
import { judgeBy, revokedHostsIn } from "../restoring/admission.js";
import { CheckTurns } from "../schedule/check-turns.js";
import { newestNotedMs } from "../schedule/noted.js";
import { SharedRuns } from "../shared-runs.js";
import { revokedNodesIn } from "../shut-out-watch.js";
import type { StoreClock } from "../store-clock.js";
import { readAwaited, writeAwaited } from "./awaited-file.js";
import { growingFinding, lostFinding } from "./findings.js";
import { heldBy, holdsWrites } from "./held-writes.js";
import { isIdleBranch } from "./idle-branch.js";
import { judgeSurplus, type Surplus } from "./surplus.js";

export interface LostWritesWatchOptions {
  readonly objects: ObjectStore;
  readonly store: Pick<
    SqliteStore,
    "cluster" | "holdings" | "digest" | "read" | "checkpoints" | "members" | "deletions"
  >;
  readonly clock: Pick<StoreClock, "nowMs" | "estimateMs">;
  readonly nodeDir: string;
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** False for an agent without a schedule, which looks only at its start. */
  readonly takesTurns: boolean;
  /** Whether the members that run have had their chance to supply what this agent lacks. */
  readonly hasSynced: () => boolean;
  /** False at a host that is shut out, and with another fleet's store. */
  readonly isEntitled: () => boolean;
  readonly onFailed: (error: unknown) => void;
}

/** While a surplus lasts, and after a failure. */
const LOOK_AGAIN_MS = 30_000;
/** In a larger cluster each member looks less often, since each look costs money. */
const LOOKING_AT_ONCE = 15;
/** A look reaches so far back before the last one, since a base gets its manifest long after its time. */
const OVERLAP_MS = 30 * 60_000;
/** In a large cluster a member seldom has its turn. It must hear of a note before it forgets the deletions of two hours ago. */
const READ_NOTES_EVERY_MS = 3_600_000;
/** Checkpoints that need not be read. Beyond this number the oldest are forgotten, and may be read again. */
const KNOWN_MAX = 2000;
/** Beyond it, the branches with the fewest versions are left out. */
const BRANCHES_MAX = 10;

export class LostWritesWatch {
  readonly #options: LostWritesWatchOptions;
  readonly #turns: CheckTurns;
  readonly #looks = new SharedRuns(async () => this.#look());
  /** The checkpoints that were read, and those that members have told of. */
  readonly #known = new Set<string>();
  readonly #atStart: { readonly digest: string; readonly notes: ReturnType<SqliteStore["checkpoints"]["list"]> };
  /** The store's time at the first and the last look. */
  #looked: { readonly firstMs: number; readonly lastMs: number } | undefined;
  #triedAtMs: number | undefined;
  #hasFailed = false;
  /** The last checkpoint of each branch with writes that this agent lacked at the last look. */
  #branches: readonly Manifest[] = [];
  /** By id, whether a branch that nobody will supply has changed rows. */
  #hasChanges = new Map<string, boolean>();
  #notes: readonly LostWrites[] = [];
  #notesReadAtMs = 0;

  constructor(options: LostWritesWatchOptions) {
    const { store, self, others } = (this.#options = options);
    this.#turns = new CheckTurns(store.cluster.name, self, others);
    this.#atStart = { digest: store.digest(), notes: store.checkpoints.list() };
  }

  /** The fault in words; undefined without one. It ends as soon as the writes arrive. */
  get fault(): string | undefined {
    const { store, self, hasSynced, isEntitled } = this.#options;
    if (this.#branches.length + this.#notes.length === 0 || !hasSynced() || !isEntitled()) return undefined;
    const [growing] = this.#branchesThatAre("growing");
    if (growing !== undefined) return growingFinding(growing, growing.by.node === self);
    const awaited = this.#branchesThatAre("awaited");
    const lost = [
      ...this.#notes.filter((note) => !holdsWrites(store, note) && !awaited.some((tip) => includes(tip, note))),
      ...this.#branchesThatAre("lost").map(({ id, by }) => ({ id, cause: "ahead" as const, by: by.node })),
    ];
    const [first] = lost;
    return first && lostFinding(store.cluster.name, first, revokedNodesIn(store).includes(first.by ?? ""));
  }

  /** Call it before each checkpoint, which would hide the newest one of the store. Throws as the object store does. */
  async untilLooked(): Promise<void> {
    if (this.#looked === undefined) await this.#looks.run();
  }

  /** Call it when the store has lost a checkpoint. It may be another store than was compared, such as a volume that was mounted late. */
  lookAnew(): void {
    this.#looked = this.#triedAtMs = undefined;
  }

  /** Call it every few seconds. Never throws. */
  async doWhatIsDue(): Promise<void> {
    const { store, clock, isEntitled, onFailed } = this.#options;
    try {
      if (this.#looked !== undefined) this.#learn(store.checkpoints.list().map(({ manifest }) => manifest));
      if (!isEntitled()) return;
      if (this.#isDue(clock.estimateMs())) await this.#looks.run();
      if (this.#hasFailed) return;
      if (this.#options.takesTurns && Math.abs(clock.estimateMs() - this.#notesReadAtMs) >= READ_NOTES_EVERY_MS)
        await this.#readNotes();
      await this.#noteLost();
    } catch (thrown) {
      this.#hasFailed = true;
      onFailed(thrown);
    }
  }

  #isDue(nowMs: number): boolean {
    const hasTurn = this.#options.takesTurns && this.#turns.take(nowMs);
    if (this.#triedAtMs === undefined || hasTurn) return true;
    if (!this.#hasFailed && this.#branches.length + this.#notes.length === 0) return false;
    const pauseMs = LOOK_AGAIN_MS * Math.max(1, this.#options.others().length / LOOKING_AT_ONCE);
    return Math.abs(nowMs - this.#triedAtMs) >= pauseMs;
  }

  async #look(): Promise<void> {
    const { objects, store, clock, nodeDir, onFailed } = this.#options;
    const { cluster } = store;
    [this.#triedAtMs, this.#hasFailed] = [clock.estimateMs(), true];
    const nowMs = await clock.nowMs();
    const startMs = newestNotedMs(this.#atStart.notes, cluster.generation, nowMs);
    const sinceMs = Math.max(startMs, Math.min(this.#looked?.lastMs ?? 0, nowMs) - OVERLAP_MS);
    const read = await readNewestManifests(objects, { cluster, sinceMs, nowMs, known: this.#known });
    const before = [...this.#branches, ...(this.#looked === undefined ? await this.#readAwaited() : [])];
    const lacked = await this.#lackedOf([...read, ...before], nowMs);
    const isOver = (tip: Manifest): boolean => this.#hasChanges.get(tip.id) === false;
    this.#branches = tipsOf(lacked)
      .filter((tip) => !isOver(tip))
      .slice(0, BRANCHES_MAX);
    await this.#readNotes();
    this.#learn(read.map(({ id }) => id));
    [this.#looked, this.#hasFailed] = [{ firstMs: this.#looked?.firstMs ?? nowMs, lastMs: nowMs }, false];
    try {
      await writeAwaited(
        nodeDir,
        this.#branches.map(({ id }) => id),
      );
    } catch (thrown) {
      onFailed(thrown); // A full disk must not keep the finding back.
    }
  }

  async #readNotes(): Promise<void> {
    const { objects, store, clock } = this.#options;
    const notes = await readLostWrites(objects, store.cluster.name, store.cluster.generation);
    this.#notes = notes.filter((note) => !holdsWrites(store, note));
    this.#notesReadAtMs = clock.estimateMs();
    // The other state may have an update of a row that is deleted here. Only the tombstone keeps the restore from bringing that row back.
    store.deletions.keepsOld = this.#notes.length + this.#branches.length > 0;
  }

  async #readAwaited(): Promise<Manifest[]> {
    const { objects, store, nodeDir } = this.#options;
    const ids = readAwaited(nodeDir).slice(0, BRANCHES_MAX);
    const read = await Promise.all(ids.map(async (id) => ifReadable(objects, store.cluster.name, id)));
    return read.flatMap((manifest) => (manifest?.generation === store.cluster.generation ? manifest : []));
  }

  /** Leaves out the checkpoints that a restore would refuse, and those whose further versions changed no row, such as notes of checkpoints. */
  async #lackedOf(manifests: readonly Manifest[], nowMs: number): Promise<Manifest[]> {
    const { objects, store } = this.#options;
    const lacked = manifests.filter((manifest) => !holdsWrites(store, manifest));
    if (lacked.length === 0) return [];
    const refusalOf = judgeBy({
      clock: { nowMs, behindMs: 0 },
      hasMembers: false,
      revoked: revokedHostsIn(store.read(HOST_REVOCATIONS), store.cluster.name),
      ended: (await authoritiesOf(objects, store.cluster.name)).ended,
    });
    const ownRows = [store.digest(), ...(this.#looked === undefined ? [this.#atStart.digest] : [])];
    const admitted = lacked.filter((manifest) => refusalOf(manifest) === undefined);
    const equal = admitted.filter(({ digest }) => ownRows.includes(digest));
    return admitted.filter((manifest) => !equal.some((later) => includes(later, manifest)));
  }

  /** The note tells the other members, and makes a restore compare that checkpoint however many others follow it. */
  async #noteLost(): Promise<void> {
    if (!this.#options.hasSynced()) return;
    await this.#findChanges();
    for (const tip of this.#branchesThatAre("lost")) {
      if (this.#notes.some(({ id }) => id === tip.id)) continue;
      await noteLostWrites(this.#options.objects, tip, "ahead");
      this.#notes = [{ id: tip.id, holdings: tip.holdings, cause: "ahead", by: tip.by.node }, ...this.#notes];
    }
  }

  /** That may take many requests, so it waits until a branch would be reported. */
  async #findChanges(): Promise<void> {
    const { objects, store } = this.#options;
    const due = this.#branches.filter((tip) => !this.#hasChanges.has(tip.id) && this.#surplusOf(tip) !== "awaited");
    const idle = new Set([...this.#hasChanges].flatMap(([id, hasChanges]) => (hasChanges ? [] : id)));
    for (const tip of due) this.#hasChanges.set(tip.id, !(await isIdleBranch(objects, tip, heldBy(store), idle)));
    this.#hasChanges = new Map([...this.#hasChanges].slice(-BRANCHES_MAX));
  }

  #branchesThatAre(surplus: Surplus): Manifest[] {
    return this.#branches.filter((tip) => {
      const isReported = surplus === "awaited" || this.#hasChanges.get(tip.id) === true;
      return isReported && this.#surplusOf(tip) === surplus && !holdsWrites(this.#options.store, tip);
    });
  }

  #surplusOf({ by, takenAtMs }: Manifest): Surplus {
    const { store, self } = this.#options;
    const { firstMs = 0, lastMs: lookedAtMs = 0 } = this.#looked ?? {};
    const takerEndedAtMs = by.node === self ? firstMs : store.members.evictedAtMs(by.node);
    return judgeSurplus({ takenAtMs, lookedAtMs, takerEndedAtMs });
  }

  #learn(ids: readonly string[]): void {
    for (const id of ids) this.#known.add(id);
    for (const id of this.#known) {
      if (this.#known.size <= KNOWN_MAX) return;
      this.#known.delete(id);
    }
  }
}
