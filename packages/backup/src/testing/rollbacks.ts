/** Hosts with real databases and a store in memory, for the tests of what a host keeps through rollbacks. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert, heldVersions, type RowWrite } from "@patina/base";
import { type Manifest, MemoryObjectStore, openGeneration, takeCheckpoint } from "@patina/checkpoint";
import { ReplicatedDatabase, takeImage } from "@patina/database";
import { newDbId } from "@patina/system";
import { prepareDataDir } from "../restoring/prepare-data-dir.ts";
import { timestampFloorOf } from "../restoring/restore-chains.ts";
import type { StartOptions } from "../restoring/start-options.ts";
import { factsOfCheckpoint } from "../taking/facts.ts";

const BYTES_MAX = 1 << 24;
const SCHEMA = `-- @owner worker
CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, body TEXT, worker TEXT);`;

export const nodeOf = (host: number): string => String(host).repeat(32);
export const put = (id: string, body = ""): RowWrite => ({ table: "t", values: { id, body } });
export const without = (row: RowWrite): RowWrite => ({ ...row, deleted: true });

export class Rollbacks implements Disposable {
  readonly dir = mkdtempSync(join(tmpdir(), "patina-rollbacks-"));
  nowMs = Date.UTC(2026, 10, 24);
  readonly objects = new MemoryObjectStore("rollbacks", () => this.nowMs);
  #generation = 1;

  dirOf(host: number): string {
    return join(this.dir, String(host));
  }

  pathOf(host: number): string {
    return join(this.dirOf(host), "state.db");
  }

  at<T>(host: number, work: (database: ReplicatedDatabase) => T): T {
    mkdirSync(this.dirOf(host), { recursive: true });
    writeFileSync(join(this.dirOf(host), "node.json"), JSON.stringify({ nodeId: nodeOf(host), boot: 1 }));
    const identity = { cluster: { name: "iad", generation: 1 }, node: nodeOf(host), worker: `w${host}` };
    const database = new ReplicatedDatabase({ ...identity, path: this.pathOf(host), newDbId, schemaSql: SCHEMA });
    try {
      return work(database);
    } finally {
      database.close();
    }
  }

  /** Commits the rows a second after the last step. */
  write(host: number, ...rows: RowWrite[]): void {
    const [outcome] = this.at(host, (database) => database.commit([{ kind: "rows", rows }], (this.nowMs += 1000)));
    if (outcome?.ok === false) throw outcome.error;
  }

  /** Delivers everything that one host has to another, as replication would. */
  replicate(from: number, to: number): void {
    const extracts = this.at(from, (database) =>
      [...database.holdings()].map(([origin, it]) => database.extract(origin, heldVersions(it), BYTES_MAX)),
    );
    this.at(to, (database) => {
      for (const { changes } of extracts) assert(database.apply(changes).quarantined.length === 0, "the changes fit");
    });
  }

  async checkpointOf(host: number): Promise<Manifest> {
    const path = join(this.dir, `image-${++this.nowMs}`);
    const taker = { node: nodeOf(host), origin: this.at(host, ({ origin }) => origin), version: "test" };
    const facts = factsOfCheckpoint(await takeImage(this.pathOf(host), path), taker, {
      level: "base",
      atMs: this.nowMs,
    });
    return takeCheckpoint({ objects: this.objects, cluster: "iad", path, facts });
  }

  /** Commits the next generation. */
  async rollBackTo(checkpoint: Manifest, more: Partial<Parameters<typeof openGeneration>[2]> = {}): Promise<void> {
    const floor = String(timestampFloorOf(checkpoint, (this.nowMs += 1000)));
    const record = { parent: this.#generation, generation: ++this.#generation, reason: "test", by: "test" };
    await openGeneration(this.objects, "iad", {
      ...record,
      atMs: this.nowMs,
      manifestId: checkpoint.id,
      floor,
      ...more,
    });
  }

  async start(host: number, more: Partial<StartOptions> = {}): Promise<void> {
    const { objects } = this;
    const nodeDir = this.dirOf(host);
    await prepareDataDir({ objects, cluster: "iad", nodeDir, bootstrap: true, say: () => undefined, ...more });
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}
