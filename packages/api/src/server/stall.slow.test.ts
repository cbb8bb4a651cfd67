/** A request that has waited for a stalled thread is served after the periodic jobs, whatever other timers are due. */
import { connect } from "node:net";
import { everySeconds, hasOverdueJobs } from "@patina/system";
import { Hono } from "hono";
import { expect, onTestFinished, test } from "vitest";
import { serveApi } from "./server.ts";

const stall = (ms: number): string => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("a short timer from before the stall does not let a lookup overtake the jobs", async () => {
  onTestFinished(everySeconds(1, () => undefined));
  let wasOverdue: boolean | undefined;
  const app = new Hono()
    .get("/lookup", (c) => c.json((wasOverdue = hasOverdueJobs())))
    .get("/slow", (c) => {
      setTimeout(() => undefined);
      setImmediate(() => stall(5)); // The lookup's own timer is then due as well.
      return c.text(stall(2100));
    });
  const server = await serveApi(app, { host: "127.0.0.1", port: 0 });
  onTestFinished(async () => server.close());
  const socket = connect({ host: "127.0.0.1", port: server.port });
  onTestFinished(() => void socket.destroy());
  socket.write(["/slow", "/lookup"].map((path) => `GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`).join(""));
  await expect.poll(() => wasOverdue, { timeout: 30_000 }).toBeDefined();
  expect(wasOverdue).toBe(false);
});
