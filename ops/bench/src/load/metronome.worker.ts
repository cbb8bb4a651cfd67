/** Tells the asking thread when to send. A timer would be up to a millisecond late, which is more than most answers take. */
import { parentPort, workerData } from "node:worker_threads";
import { must, Rng } from "@patina/base";
import { machineNs, newSeed } from "@patina/system";

const port = must(parentPort, "a parent thread");
const perSecond = workerData as number;
const [rng, sleeper] = [new Rng(newSeed()), new Int32Array(new SharedArrayBuffer(4))];
const nowMs = (): number => Number(machineNs()) / 1e6;

// Random intervals, as of many independent clients. Even ones could fall into step with the agent's work.
for (let plannedMs = nowMs(); ; plannedMs -= (Math.log(1 - rng.float()) * 1000) / perSecond) {
  Atomics.wait(sleeper, 0, 0, Math.max(0, plannedMs - nowMs()));
  port.postMessage(plannedMs);
}
