/** The queue of a one-shot worker. */
import { expect, test } from "vitest";
import { OneShotWorker, REQUESTS_WAITING_MAX } from "./one-shot-worker.js";

/** Echoes a request when no other copy is running; two at once would be reported. */
const PROGRAM = `
import { parentPort } from "node:worker_threads";
parentPort.on("message", ({ ticket, request }) => {
  const atIt = new Int32Array(request.atIt);
  const others = Atomics.add(atIt, 0, 1);
  setTimeout(() => {
    Atomics.sub(atIt, 0, 1);
    parentPort.postMessage({ ticket, ok: true, result: { name: request.name, others } });
  }, 20);
});`;
const program = new URL(`data:text/javascript,${encodeURIComponent(PROGRAM)}`);

test("requests wait for their turn, fail above the limit, and fail when the worker closes", async () => {
  const errand = new OneShotWorker(program, "drilling");
  const atIt = new SharedArrayBuffer(4);
  const ask = async (name: number): Promise<unknown> => errand.run({ name, atIt });
  const asked = Array.from({ length: REQUESTS_WAITING_MAX + 1 }, async (_, name) => ask(name));
  await expect(ask(-1)).rejects.toMatchObject({ code: "too-many" });
  expect(await Promise.all(asked)).toEqual(asked.map((_, name) => ({ name, others: 0 })));
  const cut = [ask(1), ask(2)].map(async (one) => expect(one).rejects.toMatchObject({ code: "not-ready" }));
  await errand.close();
  await Promise.all(cut);
});
