/**
 * Limits the memory of a child process from outside. SQLite's own limit needs its memory statistics, which better-sqlite3 is built
 * without, and a process that is busy in SQLite cannot watch itself.
 */
import { readFileSync } from "node:fs";

/** A process fills at most some tens of MiB in this time. */
const LOOK_EVERY_MS = 10;

/** Calls `onExceeded` once, when the process uses more than `bytesMax`. The returned function ends the watch. */
export function watchMemory(pid: number | undefined, bytesMax: number, onExceeded: () => void): () => void {
  const timer = setInterval(() => {
    if (memoryBytes(pid) <= bytesMax) return;
    clearInterval(timer);
    onExceeded();
  }, LOOK_EVERY_MS);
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
