/** Runs a program under strace, to see which of its threads wait for the disk, or to give it a slow one. */
import { readFileSync } from "node:fs";

export const STRACE = "strace";
const CALLS = "fsync,fdatasync";

/** The program keeps its process id, and its other system calls are not slowed down. */
export function withTracedSyncs(command: readonly string[], log: string, delayMs = 0): [string, ...string[]] {
  const delay = delayMs === 0 ? [] : ["-e", `inject=${CALLS}:delay_enter=${delayMs * 1000}`];
  const traced = ["-e", `trace=${CALLS}`, "-e", "signal=none", ...delay];
  return [STRACE, "-D", "-f", "--seccomp-bpf", "-qq", "-y", "-o", log, ...traced, ...command];
}

/** The syncs that have begun so far. The main thread's id is that of the process. */
export function syncsIn(log: string): { readonly thread: number; readonly path: string }[] {
  const calls = readFileSync(log, "utf8").matchAll(/^(\d+)\s+f(?:data)?sync\(\d+<([^>]*)>/gm);
  return [...calls].map(([, thread, path = ""]) => ({ thread: Number(thread), path }));
}
