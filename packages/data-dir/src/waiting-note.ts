/**
 * Tells the host's own commands why a starting agent waits, since such an agent opens no port. The file lies beside the data directory,
 * which a restore replaces.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";

export interface Wait {
  readonly code: string;
  readonly reason: string;
  readonly hint: string;
}

const pathOf = (nodeDir: string): string => `${resolve(nodeDir)}.waiting`;

/** Undefined ends the wait. */
export function noteWait(nodeDir: string, wait: Wait | undefined): void {
  const path = pathOf(nodeDir);
  try {
    if (wait === undefined) return rmSync(path, { force: true });
    writeFileSync(`${path}.new`, JSON.stringify({ pid: process.pid, ...wait }));
    renameSync(`${path}.new`, path);
  } catch {
    // The log has the same reason, and a full disk must not end the wait.
  }
}

/** Undefined unless the note's agent still runs. The caller needs the right to signal it. */
export function readWait(nodeDir: string): Wait | undefined {
  try {
    const { pid, code, reason, hint } = JSON.parse(readFileSync(pathOf(nodeDir), "utf8")) as Record<string, unknown>;
    process.kill(Number(pid), 0);
    return { code: String(code), reason: String(reason), hint: String(hint) };
  } catch {
    return undefined;
  }
}
