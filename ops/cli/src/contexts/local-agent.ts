/**
 * Finds the agents on the host where the command is running, which can be a worker, a router or both. Each agent has a
 * Unix socket at `DATA_DIR/CLUSTER/api.sock`. Commands such as `patina register` use it so that they need no address or
 * credential.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER, hasLocalFleet, readFleet } from "@patina/operator";
import { DEFAULT_DIRECTORIES } from "@patina/provisioning";

/**
 * Returns the URL of this host's worker if there is exactly one, or else of the first worker of the `npm start` fleet.
 * The address saved by `patina context` is never used, because it may point at another worker.
 */
export function localAgent(): string {
  const [socket, ...others] = localSockets().filter(({ cluster }) => cluster !== GLOBAL_CLUSTER);
  if (socket !== undefined && others.length === 0) return socket.url;
  const api = hasLocalFleet() ? Object.values(readFleet().regions)[0]?.[0]?.api : undefined;
  if (api !== undefined) return api;
  throw new AppError("fleet-unknown", "cannot tell which agent is this worker's", {
    hint: "Start it with `patina join FILE`, and run this as root. Or name it: --agent URL.",
  });
}

/** Whether agents keep their data on this host, even if they are stopped or hidden from this user. */
export function isAgentHost(): boolean {
  return localClusters()?.length !== 0;
}

/** The sockets that this user can see. */
export function localSockets(): { readonly cluster: string; readonly url: string }[] {
  return (localClusters() ?? []).flatMap((cluster) => {
    const path = join(dataDir(), cluster, "api.sock");
    return existsSync(path) ? { cluster, url: `unix:${path}` } : [];
  });
}

/** Lists the clusters that have data on this host. Returns undefined if this user may not read the data directory. */
function localClusters(): string[] | undefined {
  try {
    return readdirSync(dataDir());
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === "EACCES" ? undefined : [];
  }
}

/** PATINA_DATA_DIR is needed on hosts that joined with a custom `--data` directory. */
function dataDir(): string {
  return process.env["PATINA_DATA_DIR"] ?? DEFAULT_DIRECTORIES.data;
}
