/** Finds the host that has a case's role at present. */
import { must } from "@patina/base";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { APP_HOST, FAR_CALLERS, GLOBAL, NEAR, OTHER, PROXY_HOST, type Target } from "./cases.ts";

/** More than the probes of a router that is not in use. Each step of the deploy sends more. */
const IN_USE_BYTES = 1000;

/** Ordinary workers take turns, so that one that has returned several times is not taken for a flapping one. */
export async function findVictim(fleet: Fleet, target: Target, turn: number): Promise<Host> {
  if (target === "proxy") return fleet.host(PROXY_HOST);
  if (target === "app") return fleet.host(APP_HOST);
  if (target === "router") return routerInUse(fleet);
  const [coordinator, ...ordinary] = await byNodeId(fleet.hosts(target === "worker" ? OTHER : NEAR));
  return must(target === "coordinator" ? coordinator : ordinary[turn % ordinary.length], "a worker");
}

/** The agent with the lowest node id is the coordinator. */
async function byNodeId(hosts: readonly Host[]): Promise<Host[]> {
  const known = await Promise.all(hosts.map(async (host) => ({ host, id: (await host.digest()).node })));
  return known.sort((a, b) => (a.id < b.id ? -1 : 1)).map(({ host }) => host);
}

/** The router from which the far callers' agent receives the deploy's changes. */
async function routerInUse(fleet: Fleet): Promise<Host> {
  const routers = fleet.hosts(GLOBAL);
  const caller = must(fleet.hosts(FAR_CALLERS)[0], "a far caller");
  const receivedFrom = async ({ ip }: Host): Promise<number> => {
    const sockets = await outputOf(caller.run(["ss", "-Htin", "state", "established", "dst", ip]));
    return [...sockets.matchAll(/bytes_received:(\d+)/g)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  };
  const before = await Promise.all(routers.map(receivedFrom));
  let used: Host | undefined;
  await until(`${caller.name} follows the app at a router`, async () => {
    const grown = (await Promise.all(routers.map(receivedFrom))).map((bytes, at) => bytes - (before[at] ?? 0));
    used = routers[grown.indexOf(Math.max(...grown))];
    return Math.max(...grown) - Math.min(...grown) > IN_USE_BYTES;
  });
  return must(used, "a router");
}
