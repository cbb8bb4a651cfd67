/**
 * Handles the agents whose data directories are on the operator's own host, as in the sample fleet. Before a restore,
 * it checks that no data would be replaced by accident. After the restore, it asks the fleet's supervisor process to
 * start the stopped agents. If there is no supervisor, it fills their directories with the restored data instead.
 */
import { existsSync, readdirSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import type { ObjectStore } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { agentsOfCluster, type Fleet, type FleetAgent } from "@patina/operator";
import { prepareDataDir, quarantineName } from "@patina/backup";
import type { RestoreCluster, RestorePlan } from "./request.ts";

const CONTROL_WITHIN_MS = 3000;

/**
 * Throws `data-dir-not-empty` or `data-dir-in-use` if a stopped agent's directory must not be replaced. `running` has
 * the URLs of the agents that respond, which are not checked.
 */
export function assertLocalDataReplaceable(
  { fleet, cluster, mode }: RestoreCluster,
  running: ReadonlySet<string>,
): void {
  for (const { api, node_dir: dir } of agentsOfCluster(fleet, cluster)) {
    if (dir === undefined || !existsSync(dir) || running.has(api)) continue;
    // The mode `restore` allows only the lock file here, whereas `replace` allows existing data to be moved aside.
    if (mode === "restore" && readdirSync(dir).some((name) => name !== "lock")) {
      throw new AppError("data-dir-not-empty", `${dir} holds data`, {
        hint: "Add --replace to move it aside (under another name) and restore in its place.",
      });
    }
    // Without a supervisor, this command writes to the directory itself, so no other process may be using the
    // directory.
    const hasSupervisor = fleet.control !== undefined;
    if (!hasSupervisor) DataDir.assertUnused(dir);
  }
}

/**
 * Starts the stopped agents through the supervisor, and returns their URLs. Without a running supervisor, it only
 * restores their directories, and returns no URLs. A rollback leaves stopped agents alone.
 */
export async function startLocalAgents(
  restore: RestoreCluster,
  objects: ObjectStore,
  plan: RestorePlan,
): Promise<string[]> {
  const { fleet, cluster, mode, say, onProgress } = restore;
  if (mode === "rollback") return [];
  const stopped = agentsOfCluster(fleet, cluster).filter(({ api }) => !plan.running.includes(api));
  const supervisor = await connectToSupervisor(fleet);
  if (supervisor !== undefined) {
    for (const { name } of stopped) await supervisor.request(`/agents/${name}/start`, { method: "POST" });
    return stopped.map(({ api }) => api);
  }
  for (const { name, node_dir: nodeDir } of stopped) {
    if (nodeDir === undefined) continue;
    await prepareDataDir({
      objects,
      cluster,
      nodeDir,
      bootstrap: true,
      say: (message, details) => say(`${name}: ${message}${detailsText(details)}`),
      onProgress: (progress) => onProgress(name, progress),
    });
  }
  return [];
}

function detailsText(details: Readonly<Record<string, unknown>> = {}): string {
  const pairs = Object.entries(details).map(([name, value]) => `${name} ${String(value)}`);
  return pairs.length === 0 ? "" : ` (${pairs.join(", ")})`;
}

/**
 * Returns the path to which a restore has moved the agent's old data, or null if this host has no such directory.
 * `generation` is the restore's sequence number.
 */
export function quarantinedDataDirOf({ node_dir: dir }: FleetAgent, generation: number): string | null {
  const path = dir === undefined ? undefined : `${dir}.${quarantineName(generation)}`;
  return path !== undefined && existsSync(path) ? path : null;
}

/** Returns a client for the fleet's supervisor, or undefined if there is none or it does not respond. */
async function connectToSupervisor({ control }: Fleet): Promise<PatinaClient | undefined> {
  if (control === undefined) return undefined;
  const client = new PatinaClient(control, { timeoutMs: CONTROL_WITHIN_MS });
  return client.request("/agents").then(
    () => client,
    () => undefined,
  );
}
