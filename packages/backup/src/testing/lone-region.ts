/**
 * A region of one member in the test's process, with a store in memory whose clock the test moves. The member may neither overwrite nor
 * delete, like a writer of `infra/terraform`.
 */
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { AppError, asAppError, CURRENT_REPLICA, must, replicaStateOf, type RowWrite } from "@patina/base";
import {
  type CheckpointStore,
  chunkKeyOf,
  type Claimant,
  claimStore,
  guardWrites,
  type Level,
  type Manifest,
  newKeyRing,
  type ObjectStore,
  openCheckpointStore,
  openObjectStore,
  postRevocationNotices,
  type Proof,
} from "@patina/checkpoint";
import { type CheckpointNote, queryImage, ReplicatedDatabase } from "@patina/database";
import { newBytes, newDbId } from "@patina/system";
import { drill } from "../drill/drill.ts";
import { prepareDataDir } from "../restoring/prepare-data-dir.ts";
import type { StartOptions } from "../restoring/start-options.ts";
import { LostWritesWatch } from "../lost-writes/lost-writes-watch.ts";
import { checkForOldDisk } from "../lost-writes/old-disk-check.ts";
import { CheckpointMaintenance } from "../schedule/maintenance.ts";
import { Upkeep } from "../schedule/upkeep.ts";
import type { UpkeepOptions } from "../schedule/upkeep-options.ts";
import { StoreClock } from "../store-clock.ts";
import { takeBase } from "../taking/base.ts";
import { DeltaThread } from "../taking/delta-thread.ts";
import { Divergence } from "../taking/divergence.ts";
import { DueCheckpoints } from "../taking/due-checkpoints.ts";
import { CheckpointWriter } from "../taking/taking.ts";
import type { CheckpointWriterOptions } from "../taking/writer-options.ts";

export const CLUSTER = "iad";
export const MINUTE = 60_000;
export const DAY = 1440 * MINUTE;
export const REVOKED = "7".repeat(32);
/** The fleet has replaced its first authority. */
export const CLAIMANT: Claimant = { authorities: ["second"], issuer: "second", nodes: [] };
const NODE = "1".repeat(32);
const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, body TEXT);";
const ignore = (): void => undefined;

type Opened = ObjectStore & Pick<CheckpointStore, "maintainKeyRecords">;

export type Harm = "flip a bit" | "cut it short" | "delete it";

export class LoneRegion {
  readonly dir = mkdtempSync(join(tmpdir(), "patina-lone-"));
  nowMs = Date.UTC(2026, 8, 1, 3);
  /** The objects as they are stored, with all rights. */
  readonly bucket = openObjectStore(`memory:${basename(this.dir)}`, { wallMs: () => this.nowMs });
  readonly keyFile: string | undefined;
  #member: Member | undefined;
  #hosts = 0;

  constructor(mode: "plain" | "encrypted" = "plain") {
    this.keyFile = mode === "plain" ? undefined : join(this.dir, "key.json");
    if (this.keyFile !== undefined)
      writeFileSync(this.keyFile, JSON.stringify(newKeyRing("encrypted", newBytes)), { mode: 0o600 });
  }

  get member(): Member {
    return must(this.#member, "a running member");
  }

  /** The store as an agent opens it. */
  async open(): Promise<Opened> {
    const objects = await openCheckpointStore(this.bucket.url, { keyFile: this.keyFile, entropy: newBytes });
    const refusal = new AppError("object-store-access-denied", "a writer cannot delete");
    const writer = { ...guardWrites(objects, async () => undefined), delete: async () => Promise.reject(refusal) };
    return { ...writer, maintainKeyRecords: async () => objects.maintainKeyRecords() };
  }

  /** Gives the store the records of a rotation and of a revocation. */
  async giveHistory(): Promise<void> {
    const objects = await this.open();
    for (const authorities of [["first"], ["first", "second"], ["second"]])
      await claimStore(objects, CLUSTER, { authorities, issuer: authorities[0], nodes: [] });
    await postRevocationNotices(objects, CLUSTER, [REVOKED]);
  }

  /** Starts the member, or starts it again with its disk. */
  async start(more: Partial<UpkeepOptions> = {}): Promise<Member> {
    await this.#member?.close();
    const start = await this.startOf(join(this.dir, "member"));
    const generation = await prepareDataDir(start);
    this.#member = new Member(this, await this.open(), { nodeDir: start.nodeDir, node: NODE, generation }, more);
    return this.#member.confirm();
  }

  /** Another node, which starts from the store and then reaches only the store. The caller closes it. */
  async startCutOff(node: string): Promise<Member> {
    const start = await this.startOf(join(this.dir, node));
    const generation = await prepareDataDir(start);
    return new Member(this, await this.open(), { nodeDir: start.nodeDir, node, generation }, {}).confirm();
  }

  async startOf(nodeDir = join(this.dir, `host-${this.#hosts++}`)): Promise<StartOptions> {
    return { objects: await this.open(), cluster: CLUSTER, nodeDir, bootstrap: true, claimant: CLAIMANT, say: ignore };
  }

  /** The ids of the rows that a host with an empty disk starts with, or its error. */
  async newHost(): Promise<string[] | AppError> {
    const start = await this.startOf();
    return prepareDataDir(start).then(() => rowsIn(start.nodeDir), asAppError);
  }

  async keysAt(prefix: string): Promise<string[]> {
    return (await this.bucket.list(prefix)).map(({ key }) => key);
  }

  async chunkOf({ content }: Manifest): Promise<string> {
    const chunk = must(content.chunks[0], "a chunk");
    return chunkKeyOf(await this.open(), CLUSTER, chunk);
  }

  async harm(key: string, harm: Harm): Promise<void> {
    const bytes = Buffer.from(must(await this.bucket.get(key), key));
    const middle = bytes.length >> 1;
    await this.bucket.delete(key);
    if (harm === "flip a bit")
      await this.bucket.putIfAbsent(key, bytes.fill((bytes[middle] ?? 0) ^ 1, middle, middle + 1));
    if (harm === "cut it short") await this.bucket.putIfAbsent(key, bytes.subarray(0, middle));
  }

  /** Runs a bucket's expiry rule. */
  async expire(days: number): Promise<void> {
    for (const { key, modifiedAtMs } of await this.bucket.list(""))
      if (this.nowMs - modifiedAtMs >= days * DAY) await this.bucket.delete(key);
  }

  async close(): Promise<void> {
    await this.#member?.close();
    for (const key of await this.keysAt("")) await this.bucket.delete(key);
    rmSync(this.dir, { recursive: true, force: true });
  }
}

export function rowsIn(nodeDir: string): string[] {
  return queryImage(join(nodeDir, "state.db"), "SELECT id FROM t ORDER BY id").map(String);
}

interface Host {
  readonly nodeDir: string;
  readonly node: string;
  readonly generation: number;
}

/** The checkpoint work of an agent, put together as in `service.ts`, but without further processes. */
export class Member {
  readonly upkeep: Upkeep;
  readonly lostWrites: LostWritesWatch;
  /** The fault at the moment of each base that `upkeep` took. */
  readonly repairs: (string | undefined)[] = [];
  /** The keys of the records that were found missing or damaged. */
  readonly records: string[] = [];
  readonly drilled: string[] = [];
  /** Runs before each test restore, and before each base that `upkeep` takes. */
  before: (work: "drill" | "base") => Promise<void> | void = ignore;
  readonly #region: LoneRegion;
  readonly #objects: Opened;
  readonly database: ReplicatedDatabase;
  readonly #deltas: DeltaThread;
  readonly #taking: CheckpointWriter;
  readonly #writerOptions: (objects: ObjectStore, openForBase: () => Promise<ObjectStore>) => CheckpointWriterOptions;
  readonly #due: DueCheckpoints;
  readonly #maintenance: CheckpointMaintenance;
  readonly #clock: StoreClock;

  constructor(region: LoneRegion, objects: Opened, { nodeDir, node, generation }: Host, more: Partial<UpkeepOptions>) {
    mkdirSync(nodeDir, { recursive: true });
    const [databasePath, cluster] = [join(nodeDir, "state.db"), { name: CLUSTER, generation }];
    const database = new ReplicatedDatabase({ path: databasePath, cluster, node, newDbId, schemaSql: SCHEMA });
    const deltas = new DeltaThread(databasePath);
    const clock = new StoreClock(objects, () => region.nowMs);
    this.#writerOptions = (store, openForBase) => ({
      ...{ objects: store, database, deltas, nodeDir, nodeId: node, version: "0", heartbeatMs: 5 * MINUTE },
      takeBase: async (request) =>
        takeBase(await openForBase(), { ...request, databasePath, store: "", keyFile: undefined }),
      divergence: new Divergence(() => region.nowMs),
      onVanished: ignore,
    });
    const taking = new CheckpointWriter({
      ...this.#writerOptions(objects, async () => objects),
      beforeTaking: async () => this.lostWrites.ensureChecked(),
      onVanished: () => this.lostWrites.reset(),
    });
    [this.#region, this.database, this.#deltas, this.#taking, this.#clock] = [region, database, deltas, taking, clock];
    this.#objects = objects;
    const notes = (): CheckpointNote[] => database.checkpoints.list();
    const work = { objects, cluster, self: node, others: () => [], notes, onFailed: ignore };
    const always = (): boolean => true;
    this.lostWrites = new LostWritesWatch({
      ...{ ...work, database, clock, nodeDir },
      ...{ takesTurns: true, replica: replicaStateOf(CURRENT_REPLICA), mayUseStore: always },
    });
    this.upkeep = new Upkeep({
      ...work,
      openAfresh: async () => region.open(),
      revoked: () => [REVOKED],
      mayUseStore: () => true,
      drill: async (which) => this.#drill(which, nodeDir),
      takeBase: async () => {
        this.repairs.push(this.upkeep.fault);
        await this.before("base");
        await this.take("base");
      },
      onMissingOrDamagedRecords: ({ putBack, damaged }) => this.records.push(...putBack, ...damaged),
      ...more,
    });
    this.#maintenance = new CheckpointMaintenance({
      ...work,
      retention: undefined,
      drill: async (id) => this.upkeep.drill(id),
      takerOf: async () => node,
      onPruned: ignore,
    });
    this.#due = new DueCheckpoints({
      ...work,
      database,
      taking,
      clock,
      onTaken: async (taken) => this.#noteTaken(taken),
    });
  }

  /** Takes a new database id if the store does not confirm the present one, as a starting agent does. */
  async confirm(): Promise<this> {
    await checkForOldDisk(this.database, this.#objects);
    if (this.database.lineage.storeDoubt !== undefined) this.database.renew();
    return this;
  }

  /** `bytes` of the row do not compress. */
  write(id: string, bytes = 0): void {
    const body = createHash("shake256", { outputLength: bytes }).update(id).digest("base64");
    this.commit({ table: "t", values: { id, body } });
  }

  async take(level: Level): Promise<Manifest> {
    this.#region.nowMs += 1000;
    const taken = level === "base" ? await this.#taking.takeBase() : await this.#taking.takeDelta(level);
    if (typeof taken === "string") throw new Error(`no delta: ${taken}`);
    this.#noteTaken(taken);
    return taken;
  }

  /**
   * A writer of this member's data to another store. It announces nothing, so the member stays as it is. `openForBase` stands
   * for the child process, which opens the store itself.
   */
  writerTo(objects: ObjectStore, openForBase: () => Promise<ObjectStore>): CheckpointWriter {
    return new CheckpointWriter(this.#writerOptions(objects, openForBase));
  }

  /** After that time, tests and checks the backup if that is due. */
  async maintain(afterMs: number): Promise<void> {
    this.#region.nowMs += afterMs;
    await this.lostWrites.doWhatIsDue();
    await this.#maintenance.doWhatIsDue(this.#clock);
    await this.upkeep.doWhatIsDue(this.#clock);
    await this.#objects.maintainKeyRecords(); // As `StoreWatch` does.
  }

  /** After that time, does all that is due. */
  async tick(afterMs: number): Promise<void> {
    this.#region.nowMs += afterMs;
    await this.#due.takeDelta();
    this.#region.nowMs += 1000;
    await this.#due.takeBase();
    await this.maintain(1000);
  }

  async close(): Promise<void> {
    await this.#deltas.close();
    this.database.close();
  }

  async #drill(which: string, nodeDir: string): Promise<Proof> {
    this.drilled.push(which);
    await this.before("drill");
    const where = { cluster: CLUSTER, nodeDir, nodeId: NODE, livePath: join(nodeDir, "state.db") };
    const proof = await drill({ ...where, objects: await this.#region.open(), which, monotonicMs: () => 0 });
    this.commit(this.database.checkpoints.buildWrite({ level: "verified", manifest: proof.base, atMs: proof.atMs }));
    return proof;
  }

  #noteTaken({ id, level, takenAtMs: atMs }: Manifest): void {
    this.commit(this.database.checkpoints.buildWrite({ level, manifest: id, atMs }));
  }

  commit(row: RowWrite): void {
    const [outcome] = this.database.commit([{ kind: "rows", rows: [row] }], this.#region.nowMs);
    if (outcome?.ok === false) throw outcome.error;
  }
}
