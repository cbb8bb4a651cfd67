/** Finds the agent of the worker on which a command runs. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { hasLocalFleet, readFleet } from "@patina/operator";
import { USUAL } from "@patina/provisioning";

/** Never that of a context, which may be another worker's. */
export function localAgent(): string {
  const sockets = (existsSync(USUAL.data) ? readdirSync(USUAL.data) : [])
    .map((name) => join(USUAL.data, name, "api.sock"))
    .filter((path) => existsSync(path));
  if (sockets.length === 1) return `unix:${sockets[0]}`;
  const api = hasLocalFleet() ? Object.values(readFleet().regions)[0]?.[0]?.api : undefined;
  if (api !== undefined) return api;
  throw new AppError("fleet-unknown", "cannot tell which agent is this worker's", {
    hint: "Start it with `patina join`, and run this as root. Or name it: --agent URL.",
  });
}
