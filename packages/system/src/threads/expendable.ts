/** Makes a child process end before its agent when memory runs out, and with its agent in any case. */
import { writeFileSync } from "node:fs";
import { Worker } from "node:worker_threads";

const LOOK_EVERY_MS = 500;

/** Runs in a thread, because a main thread that is busy in SQLite never learns that its agent was killed. */
const END_WITH_PARENT = `setInterval(() => {
  if (process.ppid !== ${process.ppid}) process.kill(process.pid, "SIGKILL");
}, ${LOOK_EVERY_MS})`;

export function becomeExpendable(): void {
  process.on("disconnect", () => process.exit(0));
  new Worker(END_WITH_PARENT, { eval: true }).unref();
  try {
    writeFileSync("/proc/self/oom_score_adj", "1000");
  } catch {
    // Some sandboxes forbid it. The kernel then kills the largest process.
  }
}
