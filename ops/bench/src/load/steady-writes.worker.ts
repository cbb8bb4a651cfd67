/** The thread that writes at a steady rate. Each write starts on time, however slow the ones before are. */
import { setTimeout as delay } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { must } from "@patina/base";
import { MachinePuts } from "../machine-puts.ts";
import type { SteadyOrder } from "./steady-writes.ts";

const ROWS = 1000;

const port = must(parentPort, "a parent thread");
const { url, perSecond } = workerData as SteadyOrder;
const puts = new MachinePuts(url);
const latencies: number[] = [];
const under = new Set<Promise<void>>();
let isOver = false;
port.once("message", () => (isOver = true));

async function writeOne(n: number): Promise<void> {
  const startMs = performance.now();
  await puts.put({ id: `written-${n % ROWS}`, app: "bench", cpus: 1 + (n % 7), updated_ms: n });
  latencies.push(performance.now() - startMs);
}

const beganMs = performance.now();
for (let n = 0; !isOver; n++) {
  const it: Promise<void> = writeOne(n).finally(() => under.delete(it));
  under.add(it);
  await delay(Math.max(0, beganMs + ((n + 1) * 1000) / perSecond - performance.now()));
}
await Promise.all(under);
puts.close();
port.postMessage(latencies);
