/**
 * Rows are created and deleted again and again, as machines are. The metadata of deleted rows must not grow. The store's clock
 * advances by one second per fifty cycles, and maintenance and rounds of anti-entropy happen as often as in an agent.
 */
import { Database } from "@patina/sqlite";
import { setImmediate } from "node:timers/promises";
import { join } from "node:path";
import { defaultAgentConfig } from "@patina/replication";
import { type Hlc, hlcFromMs, type RowWrite } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { AgentStore, commitOne, unlessBusy } from "../../subjects/databases.ts";
import { type Machine, Machines } from "../../subjects/machines.ts";
import { type Figure, figure, figureAlone } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";

const FULL = { live: 10_000, warmUp: 10_000, cycles: 1_000_000 };
const QUICK = { live: 500, warmUp: 2000, cycles: 6000 };
const CYCLES_PER_COMMIT = 100;
const COMMIT_EVERY_MS = 2000;
const SLICES_PER_COMMIT = COMMIT_EVERY_MS / 50;
const SWEPT_KEYS = 500;
const GOAL = 1.5;
const START_MS = 1_790_000_000_000;

export async function churnFigures({ isQuick, dir, rng }: SuiteOptions): Promise<Figure[]> {
  const sizes = isQuick ? QUICK : FULL;
  const path = join(dir, "churn.db");
  const agent = new AgentStore(path);
  try {
    const churn = new Churn(agent.database, new Machines(sizes.live, rng.fork()));
    churn.load();
    await churn.run(sizes.warmUp);
    const start = tableSizes(path);
    await churn.run(sizes.cycles);
    const end = tableSizes(path);
    const kib = (name: string, bytes: number): Figure => figure({ name, unit: "KiB", values: [bytes / 1024] });
    const what = `metadata after ${sizes.cycles.toLocaleString("en-US")} create/delete cycles of ${sizes.live.toLocaleString("en-US")} rows`;
    const parts = ["_patina_tombstones", "_patina_log", "_patina_app_high"];
    return [
      kib(`metadata at the start, after ${sizes.warmUp.toLocaleString("en-US")} cycles`, metadataBytes(start)),
      kib(what, metadataBytes(end)),
      ...parts.flatMap((name) => [
        kib(`  ${name}, start`, start.get(name) ?? 0),
        kib(`  ${name}, end`, end.get(name) ?? 0),
      ]),
      growth("metadata, end to start", start, end),
    ];
  } finally {
    await agent.close();
  }
}

function growth(name: string, from: ReadonlyMap<string, number>, to: ReadonlyMap<string, number>): Figure {
  return figureAlone(
    { name, unit: "×", values: [metadataBytes(to) / metadataBytes(from)] },
    { of: "value", atMost: GOAL },
  );
}

/** Bytes by table or index, the largest first. Empties the write-ahead log before. */
function tableSizes(path: string): Map<string, number> {
  const db = new Database(path, { fileMustExist: true });
  try {
    db.pragma("wal_checkpoint(TRUNCATE)");
    const rows = db.prepare("SELECT name, sum(pgsize) FROM dbstat GROUP BY name ORDER BY 2 DESC, 1").raw().all();
    return new Map(rows as [string, number][]);
  } finally {
    db.close();
  }
}

/** The size of the engine's own tables and indexes, without those of users' rows. */
function metadataBytes(sizes: ReadonlyMap<string, number>): number {
  const own = [...sizes].filter(([name]) => name.startsWith("_patina_") && !name.startsWith("_patina_rows_"));
  return own.reduce((sum, [, bytes]) => sum + bytes, 0);
}

/** Deletes the oldest rows and creates as many new ones. */
class Churn {
  readonly #database: ReplicatedDatabase;
  readonly #machines: Machines;
  #wallMs = START_MS;
  #born = 0;
  #dead = 0;
  #held = 0;

  constructor(database: ReplicatedDatabase, machines: Machines) {
    this.#database = database;
    this.#machines = machines;
  }

  load(): void {
    while (this.#born < this.#machines.count) this.#commit(this.#births(CYCLES_PER_COMMIT));
  }

  async run(cycles: number): Promise<void> {
    for (let done = 0; done < cycles; done += CYCLES_PER_COMMIT) {
      this.#wallMs += COMMIT_EVERY_MS;
      this.#commit([...this.#deaths(CYCLES_PER_COMMIT), ...this.#births(CYCLES_PER_COMMIT)]);
      // The store is alone in its cluster, so everything it held in the last round is stable now.
      const before = (ms: number): Hlc => hlcFromMs(this.#wallMs - ms);
      const { tombstoneTtlMs, tombstoneTtlMinMs } = defaultAgentConfig;
      const stable = new Map([[this.#database.origin, this.#held]]);
      this.#database.deletions.startPurge(stable, before(tombstoneTtlMs), before(tombstoneTtlMinMs));
      this.#held = this.#database.holdings().get(this.#database.origin)?.head ?? 0;
      const sweep = (): boolean => unlessBusy(() => this.#database.maintain(SWEPT_KEYS));
      for (let slice = 0; slice < SLICES_PER_COMMIT && sweep(); slice++);
      await setImmediate(); // The thread that restarts the log needs an answer from this one.
    }
  }

  #machine(n: number): Machine {
    return this.#machines.at(n % this.#machines.count);
  }

  #births(count: number): RowWrite[] {
    return Array.from({ length: count }, () => {
      const { write } = this.#machine(this.#born);
      return { ...write, values: { ...write.values, id: `machine-${this.#born++}` } };
    });
  }

  #deaths(count: number): RowWrite[] {
    return Array.from({ length: count }, () => {
      return { table: "machines", values: { id: `machine-${this.#dead++}` }, deleted: true };
    });
  }

  #commit(rows: readonly RowWrite[]): void {
    commitOne(this.#database, { kind: "rows", rows }, this.#wallMs);
  }
}
