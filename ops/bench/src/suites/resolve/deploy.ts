/** One router serves thousands of imitated workers. Each follows many small apps, and one large app that changes all the time. */
import { setTimeout as delay } from "node:timers/promises";
import { must } from "@patina/base";
import { Fleet, type Host, until } from "@patina/testkit";
import { cpuMsOf, memoryMibOf } from "../../meters/process-tree.ts";
import { type Figure, figure, figureAlone } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { accessTo, follow, NEAR, startApps } from "./apps.ts";
import { addressOf, ImitatedWorker } from "./imitated-worker.ts";

const FULL = { workers: 2000, apps: 2000, machines: 10_000, seconds: 20 };
const QUICK = { workers: 100, apps: 200, machines: 1000, seconds: 3 };
const APPS_OF_WORKER = 200;
const SMALL_MACHINES = 10;
/** The workers' own regions. Those of one region share the router's texts. */
const REGIONS = 10;
const CHANGE_EVERY_MS = 50;
const WITHIN_MS = 300_000;
const GOALS = { changeMs: 1000, cores: 1, mib: 512, restartSeconds: 30 };

export async function deploySuite({ isQuick, rng }: SuiteOptions): Promise<Figure[]> {
  const size = isQuick ? QUICK : FULL;
  const fleet = await Fleet.start({ network: "bare", hosts: { global: 1, [NEAR]: 1 }, machines: 0 });
  const workers: ImitatedWorker[] = [];
  const deploy = new Deploy(fleet.host(`${NEAR}-1`));
  try {
    const router = fleet.host("global-1");
    const access = await accessTo(fleet, router);
    const small = await startApps(fleet, NEAR, size.apps, SMALL_MACHINES);
    const large = await startApps(fleet, NEAR, 1, size.machines);
    await follow(access, small, SMALL_MACHINES);
    await follow(access, large, size.machines);
    for (let n = 0; n < size.workers; n++) {
      const first = rng.below(small.length);
      const apps = [...small, ...small].slice(first, first + APPS_OF_WORKER - 1);
      workers.push(new ImitatedWorker(access, `region-${n % REGIONS}`, [...large, ...apps]));
    }
    const untilCurrent = async () =>
      until("all workers are current", () => workers.every((it) => it.isCurrent), WITHIN_MS);
    await untilCurrent();
    deploy.start(fleet.machines.running(large[0]).map(({ id }) => id));
    const steady = await steadyFigures(router, workers, deploy, size.seconds);
    await router.kill();
    await until("the workers notice", () => workers.every((it) => !it.isCurrent));
    const beganMs = performance.now();
    await router.start();
    await untilCurrent();
    const restart = { name: "its restart during the deploy → all workers are current", unit: "s" };
    return [
      ...steady,
      figureAlone(
        { ...restart, values: [(performance.now() - beganMs) / 1000] },
        { of: "value", atMost: GOALS.restartSeconds },
      ),
      figure({
        name: "meanwhile the longest silence of a link",
        unit: "ms",
        values: [Math.max(...workers.map((it) => it.silentMs))],
      }),
      memoryFigure("router after that", router),
    ];
  } finally {
    for (const worker of workers) worker.stop();
    await deploy.stop();
    await fleet.stop();
  }
}

async function steadyFigures(
  router: Host,
  workers: readonly ImitatedWorker[],
  deploy: Deploy,
  seconds: number,
): Promise<Figure[]> {
  let worstMs = 0;
  for (const worker of workers)
    worker.onChange = ({ change }) =>
      (worstMs = Math.max(worstMs, performance.now() - must(deploy.sentMs[change], "a change")));
  const [cpuBeforeMs, beganMs] = [cpuMsOf(router.pid), performance.now()];
  await delay(seconds * 1000);
  const cores = (cpuMsOf(router.pid) - cpuBeforeMs) / (performance.now() - beganMs);
  const last = deploy.sentMs.length;
  await until("every worker has the changes", () => workers.every(({ change }) => change >= last), WITHIN_MS);
  const name = `a write → the last of ${workers.length} workers, at worst`;
  const figures = [
    figureAlone({ name, unit: "ms", values: [worstMs] }, { of: "value", atMost: GOALS.changeMs }),
    figure({ name: "changes a second", unit: "1/s", values: [last / seconds] }),
    figureAlone({ name: "router's processor", unit: "cores", values: [cores] }, { of: "value", atMost: GOALS.cores }),
    memoryFigure("router's memory", router),
  ];
  for (const worker of workers) worker.silentMs = 0;
  return figures;
}

function memoryFigure(name: string, router: Host): Figure {
  return figureAlone({ name, unit: "MiB", values: [memoryMibOf(router.pid)] }, { of: "value", atMost: GOALS.mib });
}

/** Gives one machine after another a new address. */
class Deploy {
  /** When each change was sent. The first has the number 1. */
  readonly sentMs: number[] = [];
  readonly #worker: Host;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(worker: Host) {
    this.#worker = worker;
  }

  start(ids: readonly string[]): void {
    this.#running = this.#run(ids);
    this.#running.catch(() => undefined); // `stop` reports it.
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(ids: readonly string[]): Promise<void> {
    const beganMs = performance.now();
    while (!this.#isStopped) {
      const n = this.sentMs.push(performance.now());
      const id = must(ids[n % ids.length], "a machine");
      await this.#worker.client.transact([["UPDATE machines SET address = ? WHERE id = ?", [addressOf(n), id]]]);
      await delay(Math.max(0, beganMs + n * CHANGE_EVERY_MS - performance.now()));
    }
  }
}
