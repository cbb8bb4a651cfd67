/**
 * Lookup rates beside an earlier commit, each in its own fleet: first without local apps, and then with 100 patterns,
 * one of which makes half of the apps local.
 */
import { buildRelease, DNS_DOMAIN, Fleet, outputOf } from "@patina/testkit";
import type { Figure } from "../../report.ts";
import type { Suite } from "../suite.ts";
import { accessTo, endpointsPath, FEW, follow, NEAR, startApps } from "./apps.ts";
import type { Contender } from "./contenders.ts";
import { rateFigures } from "./rates.ts";

const FULL = { apps: 1000, rounds: 7, durationMs: 1000 };
const QUICK = { apps: 50, rounds: 1, durationMs: 400 };
const IN_FLIGHT = 32;
const LAYOUT = { hosts: { global: 1, [NEAR]: 1 }, machines: 0, network: "bare" } as const;
/** The apps' names end in a number, so the last five patterns match every second app. */
const PATTERNS = [...Array.from({ length: 95 }, (_, n) => `*-db${n}-*`), "*0", "*2", "*4", "*6", "*8"];

export const localAppsSuite: Suite = async ({ beside, isQuick, dir, rng }) => {
  const { apps, rounds, durationMs } = isQuick ? QUICK : FULL;
  const load = { dir, inFlight: IN_FLIGHT, durationMs };
  const release = buildRelease(beside);
  return Fleet.with({ ...LAYOUT, release, madeBy: release }, async (earlier) =>
    Fleet.with(LAYOUT, async (today) => {
      const [peers, ours] = [await lookupsIn(earlier, apps), await lookupsIn(today, apps)];
      const compare = async (state: string): Promise<Figure[]> => {
        const renamedPeers = peers.map((it) => ({ ...it, name: `${it.name}, ${beside}` }));
        const compared = ours.map((it): Contender => {
          return { ...it, name: `${it.name}, ${state}`, versus: [[`${it.name}, ${beside}`]] };
        });
        return rateFigures([...renamedPeers, ...compared], load, { rounds, rng });
      };
      const withoutPatterns = await compare("no patterns");
      await outputOf(today.patina("apps", "local", "add", ...PATTERNS));
      return [...withoutPatterns, ...(await compare(`${PATTERNS.length} patterns`))];
    }),
  );
};

async function lookupsIn(fleet: Fleet, appCount: number): Promise<Contender[]> {
  const apps = await startApps(fleet, NEAR, appCount, FEW);
  const [workerHost, routerHost] = [fleet.host(`${NEAR}-1`), fleet.host("global-1")];
  const [worker, router] = [await accessTo(fleet, workerHost), await accessTo(fleet, routerHost)];
  for (const access of [worker, router]) await follow(access, apps, FEW);
  const placements = (query: string): string[] => apps.map((app) => `/v1/apps/${app}/placement${query}`);
  const listener = `http://${workerHost.ip}:${new URL(workerHost.consul).port}`;
  const targets: Record<string, Contender["target"]> = {
    "worker, /endpoints": { ...worker, paths: apps.map(endpointsPath) },
    "worker, /placement": { ...worker, paths: placements("") },
    "worker, DNS A": { address: workerHost.dns, questions: apps.map((app) => `${app}.${DNS_DOMAIN} A`) },
    "worker, Consul listener": {
      ...worker,
      url: listener,
      paths: apps.map((app) => `/v1/health/service/${app}?passing`),
    },
    "router, /endpoints": { ...router, paths: apps.map((app) => `${endpointsPath(app)}?near=${NEAR}`) },
    "router, /placement": { ...router, paths: placements(`?near=${NEAR}`) },
  };
  const pids = fleet.hosts().map(({ pid }) => pid);
  return Object.entries(targets).map(([name, target]) => ({ name, target, pids, versus: [] }));
}
