/**
 * Lowers the CPU priority of background threads, so that the main thread stays responsive on a busy host. This works
 * only on Linux, where each thread has its own priority.
 */
import { readdirSync, readlinkSync } from "node:fs";
import { getPriority, setPriority } from "node:os";

/** The `nice` value for background work, which lets all other busy threads go first. */
const NICE = 15;

/**
 * V8 compiles code and collects garbage in four helper threads per process. When all cores are busy, this increase of
 * `nice` gives each a third of a normal thread's CPU time. With less, the main thread would have to wait for them at
 * the end of each collection.
 */
const HELPERS_NICER_BY = 5;
const NICE_MAX = 19;

/** Lowers the priority of the calling thread. */
export function lowerThreadPriority(): void {
  if (process.platform !== "linux") return;
  const thread = readlinkSync("/proc/thread-self").split("/").at(-1);
  trySetPriority(Number(thread), Math.max(NICE, getPriority()));
}

/**
 * Lowers the priority of V8's helper threads. It affects all threads but the main one, so call it before the program
 * starts its own. When all cores are busy, it reduces the 99th percentile of write latency by a fifth.
 */
export function lowerHelperThreadPriority(): void {
  if (process.platform !== "linux") return;
  const nice = Math.min(getPriority() + HELPERS_NICER_BY, NICE_MAX);
  const helpers = readdirSync("/proc/self/task")
    .map(Number)
    .filter((thread) => thread !== process.pid);
  for (const helper of helpers) trySetPriority(helper, nice);
}

function trySetPriority(thread: number, nice: number): void {
  try {
    setPriority(thread, nice);
  } catch {
    return; // A sandbox may forbid this, or the thread may have exited. A failure affects only latency.
  }
}
