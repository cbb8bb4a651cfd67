/** A polling channel ends when nobody uses it, so that the next question tries a link again. */
import { expect, onTestFinished, test, vi } from "vitest";
import { PollingChannel } from "./polling-channel.js";

test("a channel lasts while it is asked, and closes once when it is not", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const closings: string[] = [];
  const channel = new PollingChannel(
    { status: async () => ({ generation: 1 }), read: async () => ({ part: {} }) },
    { onReply: () => undefined, onBytes: () => undefined, onClosed: (reason) => void closings.push(reason) },
  );
  for (let ask = 1; ask <= 10; ask++) {
    channel.send({ ask });
    await vi.advanceTimersByTimeAsync(2000);
  }
  expect(closings).toEqual([]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(closings).toEqual([expect.stringContaining("a WebSocket can be tried again")]);
});
