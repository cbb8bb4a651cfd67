/** Real streams in front of an input queue: a busy receiver keeps up, and a flood waits at its sender. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, expect, test } from "vitest";
import { End } from "../testing/stream-end.ts";
import { InputQueue } from "./input-queue.ts";

const SOON = { timeout: 20_000, interval: 5 };

afterEach(async () => End.stopAll());

/** Each frame takes `stepMs` on the queue's clock. */
async function connect(stepMs: number) {
  const seen = { nowMs: 0, received: 0, handled: 0, waitingMax: 0 };
  const backlog = new InputQueue(() => seen.nowMs);
  const onFrame = (_stream: string, bytes: Uint8Array): void => {
    seen.waitingMax = Math.max(seen.waitingMax, ++seen.received - seen.handled);
    const handle = (): void => {
      seen.nowMs += stepMs;
      seen.handled++;
    };
    backlog.enqueue(handle, bytes.length);
  };
  const [sender, receiver] = [await End.open(), await End.open(undefined, undefined, { onFrame, backlog })];
  sender.dial(receiver, "any");
  await expect.poll(() => sender.told, SOON).toContain("frame hello");
  return { sender, seen };
}

test("a receiver whose turns are long takes all frames of a read in one turn", async () => {
  const { sender, seen } = await connect(0.1);
  for (let i = 0; i < 200; i++) sender.send("a change");
  let turns = 0;
  for (; seen.handled < 200; await nextTurn()) {
    seen.nowMs += 60;
    if (seen.received > 0) turns++;
  }
  expect(turns).toBeLessThan(20);
});

test("a flood waits at its sender, and arrives in full", async () => {
  const { sender, seen } = await connect(1);
  for (let i = 0; i < 5000; i++) sender.send("x".repeat(1000));
  await expect.poll(() => seen.handled, SOON).toBe(5000);
  expect(seen.waitingMax).toBeLessThan(500);
});
