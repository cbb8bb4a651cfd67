/** Runs a program under strace, to see which of its threads wait for the disk, to give it a slow one, or to stop it between two renames. */
import { readFileSync } from "node:fs";

export const STRACE = "strace";
const CALLS = "fsync,fdatasync";
const RENAMES = "/^rename";
/** Longer than any test waits. */
const HELD_FOR = "600s";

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

/** The program gets SIGKILL just before its main thread's `nth` rename. It runs to its end if it has fewer. */
export function killedAtRename(command: readonly string[], nth: number): [string, ...string[]] {
  const kill = `inject=${RENAMES}:signal=KILL:when=${nth}`;
  return [STRACE, "-D", "-qq", "-o", "/dev/null", "-e", `trace=${RENAMES}`, "-e", kill, ...command];
}

/** The thread that renames `path` stands still right afterwards. */
export function heldAfterRenameOf(command: readonly string[], path: string): [string, ...string[]] {
  const hold = ["-P", path, "-e", `trace=${RENAMES}`, "-e", `inject=${RENAMES}:delay_exit=${HELD_FOR}`];
  return [STRACE, "-D", "-f", "--seccomp-bpf", "-qq", "-o", "/dev/null", ...hold, ...command];
}
