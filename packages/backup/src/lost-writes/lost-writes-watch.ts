/**
 * Detects that the backup has writes which this agent lacks. That happens if a disk was restored from an old snapshot,
 * or if the only member with those writes has died. The agent compares its versions with the newest checkpoints before
 * it takes its first checkpoint, and then whenever it has its turn at the five-minute check. It only reports the
 * problem, and changes no rows.
 *
 * A branch is a series of checkpoints with writes that this agent lacks, and its tip is the last of them. Once a branch
 * counts as lost, the agent writes a note under `lost/` in the object store, so that other members and restores know of
 * it.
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
  /** This agent's node id. */
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** False if the agent has no checkpoint schedule. It then makes no periodic checks after the one at startup. */
  readonly takesTurns: boolean;
  /** Whether the agent has caught up with the running members, which might have supplied the missing writes. */
  readonly hasSynced: () => boolean;
  /** False if this host was revoked, its CA was replaced, or the store belongs to another fleet. */
  readonly isEntitled: () => boolean;
  readonly onFailed: (error: unknown) => void;
}

/** The interval between checks while writes are missing, or after a check has failed. */
const LOOK_AGAIN_MS = 30_000;
/** With more members than this, each one checks proportionally less often, because store requests cost money. */
const LOOKING_AT_ONCE = 15;
/**
 * Each check overlaps the previous one by this much, because a base's manifest appears long after the time in its id.
 */
const OVERLAP_MS = 30 * 60_000;
/**
 * Every member reads the notes this often, because it seldom has its turn in a large cluster. It must learn of lost
 * writes before it purges its tombstones, which are kept for two hours.
 */
const READ_NOTES_EVERY_MS = 3_600_000;
/** The size limit of `#known`. Beyond it the oldest ids are forgotten, and their manifests may be read again. */
const KNOWN_MAX = 2000;
/** The most branches to track. Those with the fewest versions are dropped first. */
const BRANCHES_MAX = 10;

export class LostWritesWatch {
  readonly #options: LostWritesWatchOptions;
  readonly #turns: CheckTurns;
  readonly #looks = new SharedRuns(async () => this.#look());
  /** The ids of checkpoints that need not be read, because they were read before or a member has announced them. */
  readonly #known = new Set<string>();
  readonly #atStart: { readonly digest: string; readonly notes: ReturnType<SqliteStore["checkpoints"]["list"]> };
  /** The times of the first and the latest successful check, by the store's clock. */
  #looked: { readonly firstMs: number; readonly lastMs: number } | undefined;
  #triedAtMs: number | undefined;
  #hasFailed = false;
  /** The tip of each branch that the latest check found. */
  #branches: readonly Manifest[] = [];
  /**
   * For each tip's id, whether its branch changed any rows. This is determined only once no member is expected to
   * supply them.
   */
  #hasChanges = new Map<string, boolean>();
  /** The notes under `lost/` whose writes this agent lacks. */
  #notes: readonly LostWrites[] = [];
  #notesReadAtMs = 0;

  constructor(options: LostWritesWatchOptions) {
    const { store, self, others } = (this.#options = options);
    this.#turns = new CheckTurns(store.cluster.name, self, others);
    this.#atStart = { digest: store.digest(), notes: store.checkpoints.list() };
  }

  /** The message for `patina status`, or undefined if all is well. It clears as soon as the missing writes arrive. */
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

  /**
   * Runs the first check unless it is done, and throws store errors. Call it before taking a checkpoint, which would
   * hide the store's newest one.
   */
  async untilLooked(): Promise<void> {
    if (this.#looked === undefined) await this.#looks.run();
  }

  /**
   * Starts over. Call it when a checkpoint has disappeared, because this may no longer be the store that was checked,
   * as when a volume is mounted late.
   */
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
    this.#triedAtMs = clock.estimateMs();
    this.#hasFailed = true; // This stays set if any of the requests below throws.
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
    this.#looked = { firstMs: this.#looked?.firstMs ?? nowMs, lastMs: nowMs };
    this.#hasFailed = false;
    try {
      await writeAwaited(
        nodeDir,
        this.#branches.map(({ id }) => id),
      );
    } catch (thrown) {
      onFailed(thrown); // A full disk must not prevent the report of missing writes.
    }
  }

  async #readNotes(): Promise<void> {
    const { objects, store, clock } = this.#options;
    const notes = await readLostWrites(objects, store.cluster.name, store.cluster.generation);
    this.#notes = notes.filter((note) => !holdsWrites(store, note));
    this.#notesReadAtMs = clock.estimateMs();
    // Keep old tombstones while writes are missing. Those writes may update a row that was deleted here, and without
    // its tombstone, a restore would bring the row back.
    store.deletions.keepsOld = this.#notes.length + this.#branches.length > 0;
  }

  async #readAwaited(): Promise<Manifest[]> {
    const { objects, store, nodeDir } = this.#options;
    const ids = readAwaited(nodeDir).slice(0, BRANCHES_MAX);
    const read = await Promise.all(ids.map(async (id) => ifReadable(objects, store.cluster.name, id)));
    return read.flatMap((manifest) => (manifest?.generation === store.cluster.generation ? manifest : []));
  }

  /**
   * Returns the checkpoints with writes that this agent lacks. It omits those that a restore would reject, and those
   * whose extra transactions changed no row, such as checkpoint announcements.
   */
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

  /**
   * Writes a note for each lost branch. It informs the other members, and makes a restore consider that checkpoint
   * however many newer ones follow.
   */
  async #noteLost(): Promise<void> {
    if (!this.#options.hasSynced()) return;
    await this.#findChanges();
    for (const tip of this.#branchesThatAre("lost")) {
      if (this.#notes.some(({ id }) => id === tip.id)) continue;
      await noteLostWrites(this.#options.objects, tip, "ahead");
      this.#notes = [{ id: tip.id, holdings: tip.holdings, cause: "ahead", by: tip.by.node }, ...this.#notes];
    }
  }

  /**
   * Finds out which branches have changed rows. That can take many requests, so it is done only for branches that are
   * about to be reported.
   */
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
