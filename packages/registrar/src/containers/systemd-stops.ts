/**
 * Asks systemd whether it has stopped a container. Podman sends no event for a stop request, and removes a Quadlet's
 * container at once, so a server that exits with status 1 on `systemctl stop` would otherwise look like a crash.
 *
 * Without an answer, as on a host without systemd, the exit is judged by the engine's facts alone.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const ANSWER_WITHIN_MS = 2000;
/** A label can have any value, and `systemctl` would expand a pattern. */
const UNIT_NAME = /^[\w:.@\\-]+\.service$/;

export async function isHostShuttingDown(): Promise<boolean> {
  return (await show("SystemState")) === "stopping";
}

/**
 * When a system unit last ceased to be active. After a request, that is before its container exits. After a crash, it
 * is later, because the unit's main process ends only when Podman has reported the exit.
 */
export async function unitStoppedAtMs(unit: string): Promise<number | undefined> {
  if (!UNIT_NAME.test(unit)) return undefined;
  const text = await show("ActiveExitTimestamp", "--timestamp=us+utc", "--", unit);
  // Before version 251, systemd prints only whole seconds, which cannot order the two.
  const [, day, time] = /(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d\.\d{3})\d* UTC$/.exec(text) ?? [];
  return day === undefined ? undefined : Date.parse(`${day}T${time}Z`);
}

async function show(property: string, ...more: readonly string[]): Promise<string> {
  const args = ["show", "--value", `--property=${property}`, ...more];
  const answer = await promisify(execFile)("systemctl", args, { timeout: ANSWER_WITHIN_MS }).catch(() => undefined);
  return answer?.stdout.trim() ?? "";
}
