/**
 * The steps of a restore for agents whose data directories are on the operator's own host, as in the sample fleet. The
 * fleet file gives their directories, and may give the URL of a supervisor (`control`) that can start them. Before the
 * restore, these steps check that no data would be replaced by accident. Afterwards, they start the agents or restore
 * their directories.
 *
 * The mode `restore` requires empty directories, `replace` moves existing data aside, and `rollback` leaves stopped
 * agents alone.
 */
import { existsSync, readdirSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import type { ObjectStore } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { agentsOfCluster, type Fleet, type FleetAgent } from "@patina/operator";
import { prepareDataDir, quarantineName } from "@patina/backup";
import type { RestoreCluster, RestorePlan } from "./request.js";

const CONTROL_WITHIN_MS = 3000;

/**
 * Checks the directories of stopped agents, and throws `data-dir-not-empty` or `data-dir-in-use`. `running` has the
 * URLs of the agents that respond.
 */
export function refuseLocalData({ fleet, cluster, mode }: RestoreCluster, running: ReadonlySet<string>): void {
  for (const { api, node_dir: dir } of agentsOfCluster(fleet, cluster)) {
    if (dir === undefined || !existsSync(dir) || running.has(api)) continue;
    if (mode === "restore" && readdirSync(dir).some((name) => name !== "lock")) {
      throw new AppError("data-dir-not-empty", `${dir} holds data`, {
        hint: "Add --replace to move it aside (under another name) and restore in its place.",
      });
    }
    // Without a supervisor, `startLocalAgents` writes to the directory itself, so no process may be using it.
    const hasSupervisor = fleet.control !== undefined;
    if (!hasSupervisor) DataDir.assertUnused(dir);
  }
}

/**
 * Starts a local fleet's stopped agents, and returns their URLs. If the supervisor is not running, it only restores
 * their directories, as a starting agent would, and returns no URLs.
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
      say: (message, details) => say(`${name}: ${message} ${JSON.stringify(details)}`),
      onProgress: (progress) => onProgress(name, progress),
    });
  }
  return [];
}

/**
 * Where a restore has moved the agent's old data directory, or null if there is no such directory on this host. Its
 * name includes `generation`, a number that each restore of the cluster increases.
 */
export function quarantineOf({ node_dir: dir }: FleetAgent, generation: number): string | null {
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
