/**
 * Watches the memory of a child process that runs users' SQL, by polling `/proc`, so that the parent can kill a query
 * that uses too much. SQLite's own memory limit needs statistics that better-sqlite3 is built without, and a process
 * that is busy in SQLite cannot watch itself.
 */
import { readFileSync } from "node:fs";

/** Between two polls, a process can allocate at most some tens of MiB. */
const POLL_EVERY_MS = 10;

/** Calls `onExceeded` once, when the process uses more than `bytesMax`. The returned function ends the watch. */
export function watchMemory(pid: number | undefined, bytesMax: number, onExceeded: () => void): () => void {
  const timer = setInterval(() => {
    if (memoryBytes(pid) <= bytesMax) return;
    clearInterval(timer);
    onExceeded();
  }, POLL_EVERY_MS);
  return () => clearInterval(timer);
}

/** The process's own memory, resident or swapped out. Mapped files do not count, since the kernel can drop them. */
export function memoryBytes(pid: number | undefined): number {
  try {
    const sizes = readFileSync(`/proc/${pid}/status`, "latin1").matchAll(/^(?:RssAnon|VmSwap):\s*(\d+) kB/gm);
    return [...sizes].reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
  } catch {
    return 0; // The process has ended, or never started.
  }
}
