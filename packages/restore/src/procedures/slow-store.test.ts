/** A command says that it is waiting for its store, but only while a request is slow. */
import { MemoryObjectStore, guardWrites } from "@patina/checkpoint";
import { expect, onTestFinished, test, vi } from "vitest";
import { announceSlowRequests } from "./slow-store.ts";

test("a slow request is announced once, and a quick one never", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const said: string[] = [];
  const allowed = Promise.withResolvers<void>();
  const slow = guardWrites(new MemoryObjectStore("slow", () => 0), async () => allowed.promise);
  const objects = announceSlowRequests(slow, (message) => said.push(message));
  await objects.get("a");
  await vi.advanceTimersByTimeAsync(10_000);
  expect(said).toEqual([]);

  const writing = objects.putIfAbsent("a", Buffer.from("a"));
  await vi.advanceTimersByTimeAsync(10_000);
  expect(said).toEqual([`waiting for the checkpoint store ${objects.url}`]);
  allowed.resolve();
  expect(await writing).toBe("created");
});
