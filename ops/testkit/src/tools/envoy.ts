/** Runs a real Envoy with the example configuration. */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import type { Fleet } from "../fleet/fleet.ts";
import type { Host } from "../fleet/host.ts";
import { type Started, startProgram } from "../processes/commands.ts";
import { CHECKOUT } from "../processes/programs.ts";
import type { Entrance } from "./proxies.ts";

export interface RunningEnvoy extends Started {
  readonly entrance: Entrance;
}

/** It runs in `region`, and follows the app `web` at the xDS listeners of `agent` and of `second`, which is in the same cluster. */
export async function startEnvoy(fleet: Fleet, agent: Host, region: string, second = agent): Promise<RunningEnvoy> {
  const port = await freePorts(1);
  const config = readFileSync(join(CHECKOUT, "infra/clients/envoy.yaml"), "utf8")
    .replace("region: iad", `region: ${region}`)
    .replace("TOKEN", await fleet.token(agent.cluster, "read"))
    .replace("iad-1.internal, port_value: 18000", agent.xds.replace(":", ", port_value: "))
    .replace("iad-2.internal, port_value: 18000", second.xds.replace(":", ", port_value: "))
    .replace("/etc/patina-client/iad.ca.crt", join(agent.tlsDir, "ca.crt"))
    .replace("port_value: 8001", `port_value: ${port}`);
  const file = join(mkdtempSync(join(fleet.dir, "envoy")), "envoy.yaml");
  writeFileSync(file, config);
  const started = startProgram("envoy", ["-c", file, "--concurrency", "1", "--disable-hot-restart", "-l", "warn"]);
  return { ...started, entrance: { url: `http://127.0.0.1:${port}/`, headers: { host: "web" } } };
}
