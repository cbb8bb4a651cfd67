/** Finds the agents of the host on which a command runs: a worker, a router, or both. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER, hasLocalFleet, readFleet } from "@patina/operator";
import { USUAL } from "@patina/provisioning";

/** The worker's agent, never a router. It is never that of a context either, which may be another worker's. */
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

/** Undefined if this user may not list them. */
function localClusters(): string[] | undefined {
  try {
    return readdirSync(dataDir());
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === "EACCES" ? undefined : [];
  }
}

/** The variable is for hosts that have joined with `--data`. */
function dataDir(): string {
  return process.env["PATINA_DATA_DIR"] ?? USUAL.data;
}
