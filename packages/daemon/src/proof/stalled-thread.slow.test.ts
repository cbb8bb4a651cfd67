/** A request that has waited for a stalled main thread finds the replica stale, wherever the thread has stalled. */
import { once } from "node:events";
import { connect } from "node:net";
import { serveApi } from "@patina/api";
import { Hono } from "hono";
import { expect, onTestFinished, test } from "vitest";
import { expectEverywhere, Region, write } from "../testing/region.ts";

const STALL_MS = 2700;
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`;

test.each(["write", "stream-frame", "sync", "marks", "request"])("after a stall in a %s step", async (stalledKind) => {
  const region = await Region.of(2);
  onTestFinished(async () => region.close());
  const member = await region.start(0);
  const { driver } = member;
  await write(await region.start(1), ["before"]);
  await expectEverywhere(region, ["before"]);
  const isCurrent = (): boolean => driver.replica.may("count-as-current");
  const hasMeasuredPeer = (): boolean => driver.members().some(({ nodeId }) => driver.agent.hasCaughtUpWith(nodeId));
  await expect.poll(() => isCurrent() && hasMeasuredPeer(), { timeout: 30_000 }).toBe(true);

  let hasStalled = false;
  const stallIfIn = (kind: string): void => {
    if (hasStalled || kind !== stalledKind) return;
    hasStalled = true;
    if (kind !== "request") socket.write(get("/lookup"));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
  };
  let wasCurrent: boolean | undefined;
  const app = new Hono()
    .get("/lookup", (c) => c.json((wasCurrent = isCurrent())))
    .get("/slow", (c) => {
      stallIfIn("request");
      return c.text("done");
    });
  const server = await serveApi(app, { host: "127.0.0.1", port: 0 });
  onTestFinished(async () => server.close());
  const socket = connect({ host: "127.0.0.1", port: server.port, noDelay: true });
  onTestFinished(() => void socket.destroy());
  socket.write(get("/"));
  await once(socket, "data");

  driver.observeSteps((input) => stallIfIn(input.kind === "wake" ? input.timer.kind : input.kind));
  if (stalledKind === "request") socket.write(get("/slow") + get("/lookup"));
  await write(member, ["during"]);
  await expect.poll(() => wasCurrent, { timeout: 30_000 }).toBeDefined();
  expect(wasCurrent).toBe(false);
  await expect.poll(isCurrent, { timeout: 30_000 }).toBe(true);
});
