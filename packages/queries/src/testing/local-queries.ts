/** Live queries in the test's own thread. Their runs and pauses wait until the test lets them go on, so it decides every interleaving. */
import { setImmediate } from "node:timers/promises";
import type { AppError, ChangedRow, Statement, WriteOutcome } from "@patina/base";
import { Database } from "@patina/sqlite";
import { ReplicatedDatabase } from "@patina/database";
import { Journal } from "../engine/journal.ts";
import { defaultLiveQueriesLimits, type LiveQueriesLimits } from "../engine/limits.ts";
import type { LiveParams } from "../engine/live-parameters.ts";
import { LiveQueries } from "../engine/live-queries.ts";
import { liveRowLine } from "../engine/live-rows.ts";
import type { QuerySpec } from "../engine/query-spec.ts";
import { WholeRuns } from "../engine/whole-runs.ts";
import { Follower } from "./follower.ts";

export type Following = Follower & { readonly id: string };

export class LocalQueries {
  live: LiveQueries;
  journal: Database = new Database(":memory:");
  readonly ended = new Map<string, AppError>();
  /** All change lines so far. */
  readonly lines: string[] = [];
  runs = 0;
  clockReadings = 0;
  /** How far the clock moves with each reading. */
  msPerReading = 0;
  #nowMs = 0;
  #ids = 0;
  #waiting: (() => void)[] = [];
  #followers: Following[] = [];
  readonly #connections: readonly [Database, Database];
  readonly #limits: LiveQueriesLimits;

  constructor(path: string, limits: Partial<LiveQueriesLimits> = {}) {
    this.#connections = [new Database(path, { readonly: true }), new Database(path, { readonly: true })];
    this.#limits = { ...defaultLiveQueriesLimits, ...limits };
    this.live = this.#start();
  }

  async follow(sql: string, params: LiveParams = [], form: QuerySpec["form"] = "plain"): Promise<Following> {
    const id = this.live.open({ sql, params, form });
    const follower = Object.assign(new Follower(), { id });
    const joined = this.live.join(id, true, ({ rows, changeId }) => {
      follower.take(`${rows().map(liveRowLine).join("")}{"eoq":{"change_id":${changeId}}}\n`);
      this.#followers.push(follower);
    });
    await Promise.all([joined, this.settle()]);
    return follower;
  }

  report(rows: readonly ChangedRow[]): void {
    this.live.onChanges(rows.map(({ table, key }) => ({ table, keys: [key] })));
  }

  /** Lets all waiting work take one step. */
  async step(): Promise<void> {
    for (const resume of this.#waiting.splice(0)) resume();
    await setImmediate();
  }

  async settle(): Promise<void> {
    do await this.step();
    while (this.#waiting.length > 0);
  }

  /** Drops everything but the journal, in the middle of whatever is going on. Then the followers resume. */
  async crash(): Promise<void> {
    this.#waiting = [];
    this.live = this.#start();
    const joined = this.#followers.splice(0).map(async (follower) =>
      this.live.join(follower.id, false, ({ changesAfter }) => {
        follower.take(changesAfter(follower.changeId ?? 0));
        this.#followers.push(follower);
      }),
    );
    await Promise.all([...joined, this.settle()]);
  }

  close(): void {
    for (const db of [...this.#connections, this.journal]) db.close();
  }

  #start(): LiveQueries {
    const runs = new WholeRuns(this.#connections[1]);
    const pause = async (): Promise<void> => new Promise((resolve) => this.#waiting.push(resolve));
    return new LiveQueries({
      db: this.#connections[0],
      journal: new Journal(this.journal, this.#limits, () => (this.journal = new Database(":memory:"))),
      limits: this.#limits,
      newId: () => `q${++this.#ids}`,
      newFirstChangeId: () => 0,
      nowMs: () => {
        this.clockReadings++;
        return (this.#nowMs += this.msPerReading);
      },
      pause,
      run: async (_, begin) => {
        await pause();
        this.runs++;
        const run = runs.run(begin());
        await pause();
        return run;
      },
      onChanges: (all) => {
        for (const { id, lines } of all) {
          this.lines.push(...lines);
          for (const follower of this.#followers) if (follower.id === id) follower.take(lines.join(""));
        }
      },
      onEnded: (id, error) => this.ended.set(id, error),
    });
  }
}

export function openStore(path: string, schemaSql: string, node = 1): ReplicatedDatabase {
  const cluster = { name: "iad", generation: 1 };
  return new ReplicatedDatabase({
    path,
    cluster,
    node: `${node}`.padStart(32, "0"),
    newDbId: () => "a".repeat(16),
    schemaSql,
  });
}

export function commit(database: ReplicatedDatabase, ...statements: Statement[]): Extract<WriteOutcome, { ok: true }> {
  const [outcome] = database.commit([{ kind: "statements", statements }], 1_790_000_000_000);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  return outcome;
}
