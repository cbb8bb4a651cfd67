/** Lets a test run commands as root does on a host: through its agents' sockets, and without a credential. */
import { mkdirSync, mkdtempSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type { Environment, Fleet } from "@patina/testkit";

/** The environment of root on a host that has the sockets of these agents. */
export function rootOnHost(fleet: Fleet, ...agents: readonly string[]): Environment {
  const data = mkdtempSync(join(fleet.dir, "h"));
  for (const { cluster, socket } of agents.map((name) => fleet.host(name))) {
    mkdirSync(join(data, cluster));
    symlinkSync(socket, join(data, cluster, "api.sock"));
  }
  const unnamed = { PATINA_ADDR: undefined, PATINA_IDENTITY: undefined, PATINA_FLEET_DIR: undefined };
  return { ...fleet.env, ...unnamed, PATINA_DATA_DIR: data };
}
