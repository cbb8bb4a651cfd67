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
  tryReadManifest,
  includes,
  type LostWrites,
  type Manifest,
  noteLostWrites,
  type ObjectStore,
  readLostWrites,
  readNewestManifests,
  tipsOf,
} from "@patina/checkpoint";
import { HOST_REVOCATIONS, type ReplicatedDatabase } from "@patina/database";
import { rejectionCheck, revokedHostsIn } from "../restoring/admission.js";
import { CheckTurns } from "../schedule/check-turns.js";
import { newestAnnouncedMs } from "../schedule/announced.js";
import { SharedRuns } from "../shared-runs.js";
import { revokedNodesIn } from "../shut-out-watch.js";
import type { StoreClock } from "../store-clock.js";
import { readAwaited, writeAwaited } from "./awaited-file.js";
import { growingFinding, lostFinding } from "./findings.js";
import { heldBy, holdsWrites } from "./held-writes.js";
import { isIdleBranch } from "./idle-branch.js";
import { classifyMissingWrites, type MissingWritesStatus } from "./missing-writes.js";

export interface LostWritesWatchOptions {
  readonly objects: ObjectStore;
  readonly database: Pick<
    ReplicatedDatabase,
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
const CHECK_AGAIN_MS = 30_000;
/** With more members than this, each one checks proportionally less often, because store requests cost money. */
const CHECKS_PER_INTERVAL_MAX = 15;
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
  readonly #checks = new SharedRuns(async () => this.#check());
  /** The ids of checkpoints that need not be read, because they were read before or a member has announced them. */
  readonly #known = new Set<string>();
  /** The database's digest and its checkpoint announcements when the agent started. */
  readonly #atStart: { readonly digest: string; readonly notes: ReturnType<ReplicatedDatabase["checkpoints"]["list"]> };
  /** The times of the first and the latest successful check, by the store's clock. */
  #checked: { readonly firstMs: number; readonly lastMs: number } | undefined;
  /** When the latest check began, whether or not it succeeded. Undefined makes a check due at once. */
  #triedAtMs: number | undefined;
  /** Set by a failure and during a check, and cleared when a check succeeds. */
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
    const { database, self, others } = (this.#options = options);
    this.#turns = new CheckTurns(database.cluster.name, self, others);
    this.#atStart = { digest: database.digest(), notes: database.checkpoints.list() };
  }

  /** The message for `patina status`, or undefined if all is well. It clears as soon as the missing writes arrive. */
  get fault(): string | undefined {
    const { database, self, hasSynced, isEntitled } = this.#options;
    if (this.#branches.length + this.#notes.length === 0 || !hasSynced() || !isEntitled()) return undefined;
    // A growing branch is reported first, because a restore cannot help until its host stops taking checkpoints.
    const [growing] = this.#branchesThatAre("growing");
    if (growing !== undefined) return growingFinding(growing, growing.by.node === self);
    // A note is not reported if a member may still supply its writes, as part of an awaited branch.
    const awaited = this.#branchesThatAre("awaited");
    const lost = [
      ...this.#notes.filter((note) => !holdsWrites(database, note) && !awaited.some((tip) => includes(tip, note))),
      ...this.#branchesThatAre("lost").map(({ id, by }) => ({ id, cause: "ahead" as const, by: by.node })),
    ];
    const [firstLost] = lost;
    return (
      firstLost && lostFinding(database.cluster.name, firstLost, revokedNodesIn(database).includes(firstLost.by ?? ""))
    );
  }

  /**
   * Runs the first check unless it is done, and throws store errors. Call it before taking a checkpoint, which would
   * hide the store's newest one.
   */
  async ensureChecked(): Promise<void> {
    if (this.#checked === undefined) await this.#checks.run();
  }

  /**
   * Starts over. Call it when a checkpoint has disappeared, because this may no longer be the store that was checked,
   * as when a volume is mounted late.
   */
  reset(): void {
    this.#checked = this.#triedAtMs = undefined;
  }

  /** Call it every few seconds. Never throws. */
  async doWhatIsDue(): Promise<void> {
    const { database, clock, isEntitled, onFailed } = this.#options;
    try {
      if (this.#checked !== undefined) this.#markKnown(database.checkpoints.list().map(({ manifest }) => manifest));
      if (!isEntitled()) return;
      if (this.#isDue(clock.estimateMs())) await this.#checks.run();
      if (this.#hasFailed) return;
      if (this.#options.takesTurns && Math.abs(clock.estimateMs() - this.#notesReadAtMs) >= READ_NOTES_EVERY_MS)
        await this.#readNotes();
      await this.#noteLost();
    } catch (thrown) {
      this.#hasFailed = true;
      onFailed(thrown);
    }
  }

  /**
   * A check is due at startup and at this agent's turn, which this call uses up. It is also repeated after a pause
   * while checks fail or writes are missing.
   */
  #isDue(nowMs: number): boolean {
    const hasTurn = this.#options.takesTurns && this.#turns.take(nowMs);
    if (this.#triedAtMs === undefined || hasTurn) return true;
    if (!this.#hasFailed && this.#branches.length + this.#notes.length === 0) return false;
    const pauseMs = CHECK_AGAIN_MS * Math.max(1, this.#options.others().length / CHECKS_PER_INTERVAL_MAX);
    return Math.abs(nowMs - this.#triedAtMs) >= pauseMs;
  }

  async #check(): Promise<void> {
    const { objects, database, clock, nodeDir, onFailed } = this.#options;
    const { cluster } = database;
    this.#triedAtMs = clock.estimateMs();
    this.#hasFailed = true; // This stays set if any of the requests below throws.
    const nowMs = await clock.nowMs();
    // Search from shortly before the previous check, but not before the newest checkpoint that was known at startup.
    const startMs = newestAnnouncedMs(this.#atStart.notes, cluster.generation, nowMs);
    const sinceMs = Math.max(startMs, Math.min(this.#checked?.lastMs ?? 0, nowMs) - OVERLAP_MS);
    const manifests = await readNewestManifests(objects, { cluster, sinceMs, nowMs, known: this.#known });
    // Check the known tips again. The first check gets them from the file that the previous process left.
    const earlierTips = [...this.#branches, ...(this.#checked === undefined ? await this.#readAwaited() : [])];
    const withMissingWrites = await this.#withMissingWrites([...manifests, ...earlierTips], nowMs);
    const isIdle = (tip: Manifest): boolean => this.#hasChanges.get(tip.id) === false;
    this.#branches = tipsOf(withMissingWrites)
      .filter((tip) => !isIdle(tip))
      .slice(0, BRANCHES_MAX);
    await this.#readNotes();
    this.#markKnown(manifests.map(({ id }) => id));
    this.#checked = { firstMs: this.#checked?.firstMs ?? nowMs, lastMs: nowMs };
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
    const { objects, database, clock } = this.#options;
    const notes = await readLostWrites(objects, database.cluster.name, database.cluster.generation);
    this.#notes = notes.filter((note) => !holdsWrites(database, note));
    this.#notesReadAtMs = clock.estimateMs();
    // Keep old tombstones while writes are missing. Those writes may update a row that was deleted here, and without
    // its tombstone, a restore would bring the row back.
    database.deletions.keepsOldTombstones = this.#notes.length + this.#branches.length > 0;
  }

  async #readAwaited(): Promise<Manifest[]> {
    const { objects, database, nodeDir } = this.#options;
    const ids = readAwaited(nodeDir).slice(0, BRANCHES_MAX);
    const manifests = await Promise.all(ids.map(async (id) => tryReadManifest(objects, database.cluster.name, id)));
    return manifests.flatMap((manifest) => (manifest?.generation === database.cluster.generation ? manifest : []));
  }

  /**
   * Returns the checkpoints with writes that this agent lacks. It omits those that a restore would reject, and those
   * whose extra transactions changed no row, such as checkpoint announcements.
   */
  async #withMissingWrites(manifests: readonly Manifest[], nowMs: number): Promise<Manifest[]> {
    const { objects, database } = this.#options;
    const withMissingWrites = manifests.filter((manifest) => !holdsWrites(database, manifest));
    if (withMissingWrites.length === 0) return [];
    const refusalOf = rejectionCheck({
      clock: { nowMs, behindMs: 0 },
      hasMembers: false,
      revoked: revokedHostsIn(database.read(HOST_REVOCATIONS), database.cluster.name),
      ended: (await authoritiesOf(objects, database.cluster.name)).ended,
    });
    // The first check also accepts the digest from startup, because the agent may have changed rows since then.
    const ownDigests = [database.digest(), ...(this.#checked === undefined ? [this.#atStart.digest] : [])];
    const admitted = withMissingWrites.filter((manifest) => refusalOf(manifest) === undefined);
    const withSameRows = admitted.filter(({ digest }) => ownDigests.includes(digest));
    // A checkpoint with the same rows as this agent adds nothing, and neither does any checkpoint that it includes.
    return admitted.filter((manifest) => !withSameRows.some((later) => includes(later, manifest)));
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
    const { objects, database } = this.#options;
    const tipsToExamine = this.#branches.filter(
      (tip) => !this.#hasChanges.has(tip.id) && this.#statusOf(tip) !== "awaited",
    );
    const idleIds = new Set([...this.#hasChanges].flatMap(([id, hasChanges]) => (hasChanges ? [] : id)));
    for (const tip of tipsToExamine)
      this.#hasChanges.set(tip.id, !(await isIdleBranch(objects, tip, heldBy(database), idleIds)));
    this.#hasChanges = new Map([...this.#hasChanges].slice(-BRANCHES_MAX));
  }

  /**
   * Returns the tips with this status whose writes are still missing. A lost or growing branch counts only once it is
   * known to have changed rows.
   */
  #branchesThatAre(status: MissingWritesStatus): Manifest[] {
    return this.#branches.filter((tip) => {
      const isReported = status === "awaited" || this.#hasChanges.get(tip.id) === true;
      return isReported && this.#statusOf(tip) === status && !holdsWrites(this.#options.database, tip);
    });
  }

  #statusOf({ by, takenAtMs }: Manifest): MissingWritesStatus {
    const { database, self } = this.#options;
    const { firstMs = 0, lastMs: lookedAtMs = 0 } = this.#checked ?? {};
    // Since when the checkpoint's taker counts as gone. This host's previous process was gone by the first check, and
    // another node is gone once it is evicted.
    const takerEndedAtMs = by.node === self ? firstMs : database.members.evictedAtMs(by.node);
    return classifyMissingWrites({ takenAtMs, lookedAtMs, takerEndedAtMs });
  }

  #markKnown(ids: readonly string[]): void {
    for (const id of ids) this.#known.add(id);
    for (const id of this.#known) {
      if (this.#known.size <= KNOWN_MAX) return;
      this.#known.delete(id);
    }
  }
}
