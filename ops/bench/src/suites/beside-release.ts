/** Processor time and disk bytes of bulk work and of writes: today's programs beside those of an earlier commit, each in its own fleet. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Rng } from "@patina/base";
import {
  buildRelease,
  CHECKOUT,
  expectThat,
  fillIndex,
  Fleet,
  type Host,
  outputOf,
  runPatina,
  succeeds,
  until,
} from "@patina/testkit";
import { costOf } from "../meters/cost.ts";
import { cpuMsOf, endedChildrenMs } from "../meters/process-tree.ts";
import { untilQuiet } from "../meters/quiet.ts";
import { type Figure, figure } from "../report.ts";
import { configText } from "../subjects/machines.ts";
import { AS_ADDED } from "../subjects/users-region.ts";
import { latencyBesideSuite } from "./beside-release-latency.ts";
import type { Suite, SuiteOptions } from "./suite.ts";

const FULL = { rows: 100_000, writes: 4000, changes: 2000, apps: 300_000 };
const QUICK = { rows: 20_000, writes: 500, changes: 250, apps: 60_000 };
const WITHIN_MS = 600_000;
const ROWS_PER_WRITE = 1000;
/** So many rows are alone in their apps, and so many are deleted. */
const FEW = 1000;
const ROWS_PER_APP = 100;
const SCANS = 40;
const COMMANDS = 20;
const IN_FLIGHT = 64;
const CHANGES_A_SECOND = 50;
const WRITE_BACK_MS = 6000;
const [BY_KEY, BY_INDEX] = ["a write by key", "a write by an index"];

type Results = Map<string, readonly [value: number, unit: string]>;

export const besideReleaseSuite: Suite = async (options) => {
  const [before, today] = await withRun(buildRelease(options.beside), options, async (first) =>
    withRun(undefined, options, async (second) => {
      // The two take turns after each work, so that both meet the same load of the computer.
      const turns = [first.works(), second.works()];
      for (let isDone = false; !isDone;) for (const turn of turns) isDone = (await turn.next()).done === true;
      await Promise.all([first.changes(), second.changes()]);
      for (const run of [first, second]) await run.map();
      return [first.results, second.results] as const;
    }),
  );
  const valueOf = (results: Results, work: string): number => results.get(work)?.[0] ?? NaN;
  const one = (name: string, unit: string, value: number): Figure => figure({ name, unit, values: [value] });
  return [
    ...[...today].flatMap(([work, [value, unit]]) => [
      one(work, unit, value),
      one(`${work}: times that of ${options.beside}`, "×", value / valueOf(before, work)),
    ]),
    one(`${BY_INDEX}: times ${BY_KEY}`, "×", valueOf(today, BY_INDEX) / valueOf(today, BY_KEY)),
    ...(await latencyBesideSuite(options)),
  ];
};

async function withRun<T>(
  release: string | undefined,
  options: SuiteOptions,
  use: (run: Run) => Promise<T>,
): Promise<T> {
  const settings = () => ({ ...AS_ADDED, "checkpoint.schedule": "off" });
  const of = release === undefined ? {} : { release, madeBy: release };
  return Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 0, settings, ...of }, async (fleet) =>
    use(new Run(fleet, release, options)),
  );
}

/** Keys are random, as those of platforms are. */
const idOf = (n: number): string => createHash("md5").update(String(n)).digest("hex").slice(0, 14);
const appOf = (n: number): string => (n < FEW ? `alone-${n}` : `app-${Math.floor(n / ROWS_PER_APP)}`);

class Run {
  readonly results: Results = new Map();
  readonly #fleet: Fleet;
  readonly #release: string | undefined;
  readonly #worker: Host;
  readonly #size: typeof FULL;
  readonly #rng: Rng;

  constructor(fleet: Fleet, release: string | undefined, { isQuick, rng }: SuiteOptions) {
    this.#fleet = fleet;
    this.#release = release;
    this.#worker = fleet.host("iad-1");
    this.#size = isQuick ? QUICK : FULL;
    this.#rng = rng;
  }

  async *works(): AsyncGenerator<void> {
    const [worker, { rows }, { checkpoints, dir }] = [this.#worker, this.#size, this.#fleet];
    const patina = async (...args: string[]): Promise<string> =>
      outputOf(runPatina(args, this.#fleet.env, this.#release ?? CHECKOUT));
    const count = async (work: string, run: () => Promise<unknown>): Promise<void> =>
      void this.results.set(work, [(await this.#cpuMsFor(run)) / 1000, "s"]);
    yield count(`loading ${rows} rows`, async () => this.#send("PUT", rows));
    await worker.stop();
    yield count("a restart", async () => worker.start());
    yield count(`${COMMANDS} runs of \`patina query\``, async () => {
      for (let n = 0; n < COMMANDS; n++) await patina("query", "--region", "iad", "SELECT 1");
    });
    yield count("a base", async () => patina("checkpoint", "create", "--region", "iad"));
    const file = join(dir, "exported.db");
    yield count("an export", async () => patina("checkpoint", "export", checkpoints, "--region", "iad", file));
    await this.#send("DELETE", FEW);
    yield count(`an undo of ${FEW} deletions`, async () => {
      const said = await patina("region", "undo", "--region", "iad", "--to", "latest", "--yes");
      expectThat(said.includes(`\n${FEW} rows written`), said);
    });
    yield count(`${SCANS} queries that scan all rows, each after a write`, async () => {
      for (let n = 0; n < SCANS; n++) {
        await worker.client.transact([["UPDATE machines SET gpus = ? WHERE id = ?", [n + 1, idOf(0)]]]);
        await worker.client.query("SELECT sum(cpus) FROM machines");
      }
    });
    await worker.loseDisk();
    yield count("a restore on an empty disk", async () => worker.start());
    yield* this.#writes();
  }

  /** Each write changes one row. The first round lets V8 compile the code. */
  async *#writes(): AsyncGenerator<void> {
    const { writes } = this.#size;
    const ways = [[BY_KEY, "id", idOf] as const, [BY_INDEX, "app", appOf] as const];
    for (const [work, column, valueOf] of [...ways, ...ways]) {
      const sql = `UPDATE machines SET cpus = cpus + 1 WHERE ${column} = ?`;
      const writeSome = async (_: unknown, first: number): Promise<void> => {
        for (let n = first; n < writes; n += IN_FLIGHT) await this.#worker.client.transact([[sql, [valueOf(n % FEW)]]]);
      };
      const cpuMs = await this.#cpuMsFor(async () => Promise.all(Array.from({ length: IN_FLIGHT }, writeSome)));
      this.results.set(work, [cpuMs / writes, "ms"]);
      yield;
    }
  }

  /** At a second worker. One change in ten changes a machine's state. The quiet time at the end lets it write its log back. */
  async changes(): Promise<void> {
    const { rows, changes } = this.#size;
    // It copies its peer. In a file that was restored in one go, Linux counts far more bytes for a page than it writes.
    const settings = { checkpoint: undefined };
    const receiver = await this.#fleet.add("iad", {
      settings,
      ...(this.#release === undefined ? {} : { release: this.#release }),
    });
    await this.#fleet.untilEqual("iad", WITHIN_MS);
    await this.#untilQuiet();
    await delay(WRITE_BACK_MS);
    const { diskBytes } = await costOf([receiver.pid], async () => {
      for (let n = 0; n < changes; n++) {
        const sql = "UPDATE machines SET updated_ms = ?, state = ? WHERE id = ?";
        const params = [n + 1, n % 10 === 0 ? "stopped" : "started", idOf(this.#rng.below(rows))];
        await Promise.all([this.#worker.client.transact([[sql, params]]), delay(1000 / CHANGES_A_SECOND)]);
      }
      await delay(WRITE_BACK_MS);
    });
    this.results.set("disk bytes for a change", [diskBytes / changes / 1000, "kB"]);
  }

  /** What a router's start takes longer for these apps. */
  async map(): Promise<void> {
    const router = this.#fleet.host("global-1");
    await this.#fleet.killAgents("iad");
    const start = async (): Promise<void> => {
      await router.start();
      await until("the map is loaded", async () => succeeds(router.client.request("/v1/apps?limit=1")), WITHIN_MS);
    };
    await router.stop();
    const withoutMs = await this.#cpuMsFor(start);
    await router.stop();
    await fillIndex(router, this.#size.apps);
    const loadMs = (await this.#cpuMsFor(start)) - withoutMs;
    this.results.set(`a router's load of ${this.#size.apps} apps`, [loadMs / 1000, "s"]);
  }

  async #send(method: "PUT" | "DELETE", rows: number): Promise<void> {
    const rest = (n: number): object => ({ app: appOf(n), state: "started", meta: configText(this.#rng) });
    for (let first = 0; first < rows; first += ROWS_PER_WRITE) {
      const numbers = Array.from({ length: ROWS_PER_WRITE }, (_, i) => first + i);
      const body = numbers.map((n) => ({ id: idOf(n), ...(method === "PUT" ? rest(n) : {}) }));
      await this.#worker.client.request("/v1/tables/machines/rows", { method, body, timeoutMs: WITHIN_MS });
    }
  }

  /** Counts until the agents are quiet, since they go on working after an answer, for example to record history. */
  async #cpuMsFor(work: () => Promise<unknown>): Promise<number> {
    const beforeMs = await this.#untilQuiet();
    await work();
    return (await this.#untilQuiet()) - beforeMs;
  }

  async #untilQuiet(): Promise<number> {
    return untilQuiet(() => this.#cpuMs());
  }

  /** Of the agents, their processes and the commands, also those that have ended. */
  #cpuMs(): number {
    const agents = this.#fleet.hosts().flatMap((host) => (host.isRunning ? [host.pid] : []));
    return cpuMsOf(...agents) + endedChildrenMs();
  }
}
