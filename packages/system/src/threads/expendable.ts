/**
 * Called by an agent's child processes when they start. It makes the kernel kill the child instead of the agent if the
 * host runs out of memory. It also makes the child exit when the agent does, so that no orphan is left behind.
 */
import { writeFileSync } from "node:fs";
import { Worker } from "node:worker_threads";

const CHECK_EVERY_MS = 500;

/**
 * This script runs in its own thread, because a main thread that is busy in SQLite would not notice the agent's exit.
 */
const EXIT_WITH_PARENT = `setInterval(() => {
  if (process.ppid !== ${process.ppid}) process.kill(process.pid, "SIGKILL");
}, ${CHECK_EVERY_MS})`;

export function becomeExpendable(): void {
  process.on("disconnect", () => process.exit(0));
  new Worker(EXIT_WITH_PARENT, { eval: true }).unref();
  try {
    writeFileSync("/proc/self/oom_score_adj", "1000");
  } catch {
    // Some sandboxes forbid it. The kernel then kills the largest process.
  }
}
