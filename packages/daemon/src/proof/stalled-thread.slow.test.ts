/** A request that has waited for a stalled main thread finds the replica stale, whichever queued step has stalled. */
import { once } from "node:events";
import { createSocket } from "node:dgram";
import { expect, onTestFinished, test } from "vitest";
import { expectEverywhere, Region, write } from "../testing/region.js";

const STALL_MS = 2700;

test.each(["write", "stream-frame", "wake"] as const)("after a stall in a %s step", async (stalledKind) => {
  const region = await Region.of(2);
  onTestFinished(async () => region.close());
  const member = await region.start(0);
  const { driver } = member;
  await write(await region.start(1), ["before"]);
  await expectEverywhere(region, ["before"]);
  const isCurrent = (): boolean => driver.replica.may("count-as-current");
  const hasMeasuredPeer = (): boolean => driver.members().some(({ nodeId }) => driver.agent.hasCaughtUpWith(nodeId));
  await expect.poll(() => isCurrent() && hasMeasuredPeer(), { timeout: 30_000 }).toBe(true);

  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  onTestFinished(() => void socket.close());
  await once(socket, "listening");
  const response = new Promise((resolve) => socket.once("message", () => resolve(isCurrent())));
  let hasStalled = false;
  driver.observeSteps((input) => {
    // The lag round runs inside a timer, after which Node may read its sockets before it runs the next round.
    const isLagRound = input.kind === "wake" && input.timer.kind === "marks";
    if (hasStalled || input.kind !== stalledKind || isLagRound) return;
    hasStalled = true;
    socket.send("request", socket.address().port, "127.0.0.1");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
  });
  await write(member, ["during"]);
  expect(await response).toBe(false);
  await expect.poll(isCurrent, { timeout: 30_000 }).toBe(true);
});
