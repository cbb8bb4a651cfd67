/** Lowers the priority of background threads. On Linux each thread has its own priority. */
import { readdirSync, readlinkSync } from "node:fs";
import { getPriority, setPriority } from "node:os";

/** The `nice` value: every other busy thread goes first. */
const NICE = 15;

/**
 * V8 compiles and collects garbage in four helper threads per process. With all cores busy this value gives them a third of a
 * normal thread's share. With less, the main thread would wait for them at the end of each collection.
 */
const HELPERS_NICER_BY = 5;
const NICE_MAX = 19;

/** For the calling thread. */
export function lowerThreadPriority(): void {
  if (process.platform !== "linux") return;
  const thread = readlinkSync("/proc/thread-self").split("/").at(-1);
  ask(Number(thread), Math.max(NICE, getPriority()));
}

/**
 * For V8's helper threads. Call it before the program starts threads of its own. With all cores busy, the slowest hundredth of
 * writes becomes a fifth faster.
 */
export function lowerHelperThreadPriority(): void {
  if (process.platform !== "linux") return;
  const nice = Math.min(getPriority() + HELPERS_NICER_BY, NICE_MAX);
  const helpers = readdirSync("/proc/self/task")
    .map(Number)
    .filter((thread) => thread !== process.pid);
  for (const helper of helpers) ask(helper, nice);
}

function ask(thread: number, nice: number): void {
  try {
    setPriority(thread, nice);
  } catch {
    return; // A sandbox may forbid this, or a thread may have ended. Only latency depends on it.
  }
}
