/** The kit's fleet for tests that bring their own rows, and count what is written. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findRouter, type Fleet as FleetFile, waitUntilConsistent } from "@patina/operator";
import {
  type CommandLine,
  ExpectationFailed,
  Fleet,
  type FleetOptions,
  type Host,
  type Settings,
  until,
} from "@patina/testkit";

const READY_WITHIN_MS = 60_000;
const HOLD_DOWN_MS = 300;
const CONSISTENT_WITHIN_MS = 20_000;

/** Lets agents take checkpoints on their own again. */
export const SCHEDULED: Settings = { "checkpoint.schedule": undefined };

/** As secure as the default fleet. It has no machines, takes checkpoints only on request, and withdraws apps sooner. */
export async function startQuietFleet(
  hosts: Readonly<Record<string, number>>,
  more: Settings | ((host: Host) => Settings) = {},
  options: FleetOptions = {},
): Promise<Fleet> {
  const settings = (host: Host): Settings => ({
    "checkpoint.schedule": "off",
    "query.readers": 1,
    ...(host.role === "regional" ? { "summary.hold_down_ms": HOLD_DOWN_MS } : {}),
    ...(typeof more === "function" ? more(host) : more),
  });
  return Fleet.start({ hosts, machines: 0, settings, ...options });
}

/** The names and URLs of the agents, as an operator would list them in a fleet file. */
export function agentsIn(fleet: Fleet): FleetFile {
  const listed = (cluster: string) => fleet.hosts(cluster).map(({ name, api }) => ({ name, api }));
  const regions = Object.fromEntries(fleet.workers.map(({ cluster }) => [cluster, listed(cluster)]));
  return { regions, global: listed("global"), checkpoints: fleet.checkpoints };
}

/** Runs `patina` with a fleet file of the present hosts, so that commands leave out members that a test adds later. */
export function listedPatina(fleet: Fleet): Fleet["patina"] {
  const file = join(fleet.dir, "listed.json");
  writeFileSync(file, JSON.stringify(agentsIn(fleet)));
  return async (...args) => fleet.patina(...args, "--fleet", file);
}

/** Waits until all copies are equal, and the index has exactly the regions' apps. */
export async function untilConsistent(fleet: Fleet, withinMs = CONSISTENT_WITHIN_MS): Promise<void> {
  const agents = agentsIn(fleet);
  const difference = await waitUntilConsistent(agents, await findRouter(agents), withinMs);
  if (difference !== undefined) throw new ExpectationFailed(difference);
}

export function httpOf({ api, ip }: Host): string {
  return `http://${ip}:${new URL(api).port}`;
}

/** For an agent whose certificate the kit has not issued, and so cannot check. Waits until it is ready. */
export async function startOverHttp(
  host: Host,
  command: CommandLine = host.command,
  url = httpOf(host),
): Promise<void> {
  host.command = command;
  host.launch();
  const isReady = async (): Promise<boolean> => (await fetch(`${url}/readyz`).catch(() => undefined))?.ok === true;
  await until(() => `${host.name} is ready: ${host.lastWords()}`, isReady, READY_WITHIN_MS);
}
