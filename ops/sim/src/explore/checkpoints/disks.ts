/** Takes the model's steps on real databases and a real store in one directory, with the code of agents and of `patina region restore`. */
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { assert, HLC_MAX, must } from "@patina/base";
import {
  listCheckpoints,
  manifestHoldings,
  type ObjectStore,
  INITIAL_CHECKPOINT_GENERATION,
  openObjectStore,
  readManifest,
  takeCheckpoint,
} from "@patina/checkpoint";
import { factsOfCheckpoint, PLAINTEXT, prepareDataDir } from "@patina/backup";
import { restoreCluster } from "@patina/restore";
import {
  generationIn,
  mergeImages,
  queryImage,
  ReplicatedDatabase,
  takeDelta,
  takeImage,
  TOKENS,
} from "@patina/database";
import { FIRST, partsOf } from "./model.ts";

const CLUSTER = "iad";
const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
const HOSTS = [0, 1];
const NEW_HOST = 2;
const ignore = (): void => undefined;

let databases = 0;

export class Disks {
  readonly #dir: string;
  readonly #objects: ObjectStore;

  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(join(dir, "store"), { recursive: true });
    this.#objects = openObjectStore(pathToFileURL(join(dir, "store")).href);
  }

  async begin(): Promise<void> {
    for (const fact of FIRST) await this.#write(0, fact);
    await this.#checkpoint(0);
    await this.#start(1);
  }

  /** The ids of a host's rows and tokens. */
  idsAt(host: number): string[] {
    return queryImage(this.#database(host), `SELECT id FROM t UNION SELECT id FROM ${TOKENS.rows} ORDER BY id`).map(
      String,
    );
  }

  /** The ids that a new host restores from the store. Its disk is removed again, so that later steps need not copy it. */
  async idsAtNewHost(): Promise<string[]> {
    await this.#start(NEW_HOST);
    const ids = this.idsAt(NEW_HOST);
    rmSync(this.#nodeDir(NEW_HOST), { recursive: true });
    return ids;
  }

  async take(step: string, fact?: string): Promise<void> {
    const { verb, host } = partsOf(step);
    if (fact !== undefined) return this.#write(host, fact);
    if (verb === "checkpoint") return this.#checkpoint(host);
    if (verb === "forget") return this.#open(host, forgetDeletions);
    if (verb === "meet") return this.#meet();
    if (verb === "restore" || verb === "rollback") return this.#restore(verb);
    if (verb !== "lose" && verb !== "empty") return undefined;
    const generation = generationIn(this.#database(host));
    rmSync(this.#nodeDir(host), { recursive: true, force: true });
    return verb === "lose" ? this.#start(host) : this.#open(host, ignore, generation);
  }

  #nodeDir(host: number): string {
    return join(this.#dir, String(host), "node");
  }

  #database(host: number): string {
    return join(this.#nodeDir(host), "state.db");
  }

  #open<T>(host: number, use: (database: ReplicatedDatabase) => T, generation = 1): T {
    mkdirSync(this.#nodeDir(host), { recursive: true });
    const database = new ReplicatedDatabase({
      path: this.#database(host),
      cluster: { name: CLUSTER, generation },
      node: String(host + 1).repeat(32),
      newDbId: () => String(++databases).padStart(16, "0"),
      schemaSql: SCHEMA,
    });
    try {
      return use(database);
    } finally {
      database.close();
    }
  }

  async #start(host: number): Promise<void> {
    await prepareDataDir({
      objects: this.#objects,
      cluster: CLUSTER,
      nodeDir: this.#nodeDir(host),
      bootstrap: true,
      say: ignore,
    });
  }

  async #write(host: number, fact: string): Promise<void> {
    const row = {
      table: fact[1] === "t" ? TOKENS.table : "t",
      values: { id: fact.slice(1) },
      deleted: fact.startsWith("-"),
    };
    const nowMs = await this.#objects.now();
    const [outcome] = this.#open(host, (database) => database.commit([{ kind: "rows", rows: [row] }], nowMs));
    if (outcome?.ok === false) throw outcome.error;
  }

  #meet(): void {
    mergeImages(this.#database(0), this.#database(1));
    copyFileSync(this.#database(0), this.#database(1));
  }

  /** A delta after the newest checkpoint that one can follow, or else a base. */
  async #checkpoint(host: number): Promise<void> {
    const [objects, database, path] = [this.#objects, this.#database(host), join(this.#dir, "taken")];
    const taker = { node: String(host), origin: "0".repeat(48), version: "explorer" };
    const atMs = await objects.now();
    const own = (await listCheckpoints(objects, CLUSTER)).filter(
      ({ generation }) => generation === generationIn(database),
    );
    rmSync(path, { force: true });
    for (const { id } of own.reverse()) {
      const parent = await readManifest(objects, CLUSTER, id);
      const delta = takeDelta(database, manifestHoldings(parent), path);
      if (delta.kind !== "delta") continue;
      const facts = factsOfCheckpoint(delta.facts, taker, { level: "d0", atMs, parent });
      await takeCheckpoint({ objects, cluster: CLUSTER, path, facts });
      return;
    }
    const facts = factsOfCheckpoint(await takeImage(database, path), taker, { level: "base", atMs });
    await takeCheckpoint({ objects, cluster: CLUSTER, path, facts });
  }

  /** The hosts are down meanwhile, and start afterwards. A rollback goes to the very first checkpoint. */
  async #restore(reason: "restore" | "rollback"): Promise<void> {
    const first = (await listCheckpoints(this.#objects, CLUSTER)).find(
      ({ generation }) => generation !== INITIAL_CHECKPOINT_GENERATION,
    );
    await restoreCluster({
      fleet: { regions: { [CLUSTER]: [] }, global: [], checkpoints: this.#objects.url },
      cluster: CLUSTER,
      from: reason === "restore" ? "latest" : must(first, "a checkpoint").id,
      mode: "replace",
      reason,
      claimant: PLAINTEXT,
      onProgress: ignore,
      say: ignore,
    });
    for (const host of HOSTS) await this.#start(host);
  }
}

function forgetDeletions(database: ReplicatedDatabase): void {
  const heads = new Map([...database.holdings()].map(([origin, { head }]) => [origin, head]));
  database.deletions.startPurge(heads, HLC_MAX, HLC_MAX);
  for (let isBusy = true; isBusy;) isBusy = database.maintain(FIRST.length);
  assert(database.read("SELECT 1 FROM _patina_tombstones").length === 0, "all deletions are forgotten");
}
