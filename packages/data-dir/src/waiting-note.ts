/**
 * Lets a starting agent tell commands on the same host what it is waiting for, such as an unreachable object store. The
 * agent has not opened its API yet, so it writes the reason to a file. The file is next to the data directory rather
 * than inside it, because a restore replaces that directory.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";

export interface Wait {
  readonly code: string;
  readonly reason: string;
  readonly hint: string;
}

const pathOf = (nodeDir: string): string => `${resolve(nodeDir)}.waiting`;

/** Records why the agent is waiting, or removes the file if `wait` is undefined. */
export function noteWait(nodeDir: string, wait: Wait | undefined): void {
  const path = pathOf(nodeDir);
  try {
    if (wait === undefined) return rmSync(path, { force: true });
    writeFileSync(`${path}.new`, JSON.stringify({ pid: process.pid, ...wait }));
    renameSync(`${path}.new`, path);
  } catch {
    // The reason is also in the log, and a full disk must not abort the agent's start.
  }
}

/**
 * Returns the recorded reason if the agent that wrote it is still running. That is tested with signal 0, so the caller
 * needs permission to signal the agent.
 */
export function readWait(nodeDir: string): Wait | undefined {
  try {
    const { pid, code, reason, hint } = JSON.parse(readFileSync(pathOf(nodeDir), "utf8")) as Record<string, unknown>;
    process.kill(Number(pid), 0);
    return { code: String(code), reason: String(reason), hint: String(hint) };
  } catch {
    return undefined;
  }
}
