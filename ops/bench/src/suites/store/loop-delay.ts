/**
 * Measures how long an agent's event loop is blocked while a peer sends it many rows, from the first row until all are applied.
 * The peer runs in its own process. An idle thread shows which delays are caused by the machine.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type BenchAgent, startAgent } from "../../subjects/agent.ts";
import { IdleLoop } from "../../meters/idle-loop.ts";
import { type LoopDelays, LoopWatch } from "../../meters/loop-watch.ts";
import { within } from "../../pacing.ts";
import { type Figure, figure, type Measured } from "../../report.ts";
import type { SenderOrder, SenderReady } from "../../load/sender.ts";
import type { SuiteOptions } from "../suite.ts";

const FULL_ROWS = 100_000;
const QUICK_ROWS = 5000;
const FULL_ROUNDS = 2;
const GOAL_MS = { p99: 10, max: 50 } as const;
const LIMIT_MS = 120_000;
const SENDER = fileURLToPath(new URL("../../load/sender.child.ts", import.meta.url));

export async function loopDelayFigures({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const rows = isQuick ? QUICK_ROWS : FULL_ROWS;
  const figures: Figure[] = [];
  for (const mode of ["flood", "catch-up"] as const) {
    const delays: Delays[] = [];
    for (let round = 0; round <= (isQuick ? 1 : FULL_ROUNDS); round++) {
      const measured = await receive(join(dir, `${mode}-${round}`), rows, mode);
      if (round > 0) delays.push(measured); // The first round is a warm-up.
    }
    figures.push(...figuresOf(mode, rows, delays));
  }
  return figures;
}

interface Delays extends LoopDelays {
  readonly idle: LoopDelays;
  readonly rowsPerSecond: number;
}

async function receive(path: string, rows: number, mode: SenderOrder["mode"]): Promise<Delays> {
  const agent = await startAgent(`${path}-receiver`, []);
  const loop = new LoopWatch();
  const idleLoop = await IdleLoop.start();
  try {
    let startMs = 0;
    agent.driver.onEvent((event) => {
      if (startMs > 0 || event.kind !== "changed" || event.source !== "remote") return;
      startMs = performance.now();
      loop.begin();
      idleLoop.begin();
    });
    const order: SenderOrder = { path: `${path}-sender`, rows, peer: agent.address, mode };
    const sender = fork(SENDER, [JSON.stringify(order)]);
    const exit = once(sender, "exit");
    const [{ origin, versions }] = (await within(LIMIT_MS, once(sender, "message"), "a peer's rows")) as [SenderReady];
    await within(LIMIT_MS, holding(agent, origin, versions), "rows applied");
    const delays = loop.end();
    const idle = await idleLoop.end();
    const rowsPerSecond = (rows * 1000) / (performance.now() - startMs);
    sender.send("done");
    await exit;
    return { ...delays, idle, rowsPerSecond };
  } finally {
    loop.end();
    await idleLoop.stop();
    await agent.stop();
  }
}

/** Resolves once the agent holds all versions up to this one. */
async function holding({ driver }: BenchAgent, origin: string, version: number): Promise<void> {
  return new Promise((resolve) => {
    const look = (): void => {
      const held = driver.database.holdings().get(origin);
      if (held !== undefined && held.head >= version && held.gaps.isEmpty) resolve();
    };
    driver.observeSteps(look);
    look();
  });
}

function figuresOf(mode: SenderOrder["mode"], rows: number, delays: readonly Delays[]): Figure[] {
  const what = mode === "flood" ? "a peer writes" : "it catches up on";
  const name = `loop delay while ${what} ${rows.toLocaleString("en-US")} rows`;
  const compared = (key: keyof typeof GOAL_MS): Figure[] => {
    const of = (what: string, delayOf: (it: Delays) => LoopDelays): Measured => {
      return { name: `${what}, ${key}`, unit: "ms", values: delays.map((it) => delayOf(it)[key]) };
    };
    const versus = of("an idle thread's meanwhile", ({ idle }) => idle);
    const goal = { of: "value", atMost: GOAL_MS[key] } as const;
    const own = of(name, (it) => it);
    return [figure(own, { versus, better: "less", goal }), figure(versus)];
  };
  const rowsPerSecond = delays.map((it) => it.rowsPerSecond);
  return [
    ...compared("p99"),
    ...compared("max"),
    figure({ name: "  rows applied meanwhile", unit: "rows/s", values: rowsPerSecond }),
  ];
}
