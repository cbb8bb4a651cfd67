/**
 * Builds the rows of a new global index (which regions run each app) by asking every region for its current apps. It is
 * used when an operator restores the global tier with `--from regions`. An index that started empty would hide running
 * apps until their regions had published them again.
 */
import { appNameProblem, messageOf, type RowWrite } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOf, findRegionAgent, findRouter, type Fleet, mapLimited } from "@patina/operator";
import { heartbeatWrite, placementWrites } from "@patina/placement";
import type { RestoreCluster } from "./request.js";
import { type KnownRegion, regionsAt } from "./routers.js";

const LIST_WITHIN_MS = 120_000;
/** The most agent URLs that are recorded for a region. They only have to last until its next heartbeat. */
const APIS_MAX = 8;
/** The timestamp of all generated rows. It is so low that anything the region publishes itself wins. */
const EARLIEST = 1n;

/**
 * Returns the rows of all regions. An unreachable region stays listed without apps, and publishes them when it returns.
 */
export async function freshIndex({ fleet, say }: RestoreCluster, wallMs: number): Promise<RowWrite[]> {
  const regionsInOldIndex = await regionsAt(await findRouter(fleet));
  const rows = await mapLimited(Object.keys(fleet.regions), async (region) =>
    rowsOf(fleet, region, wallMs).catch((thrown: unknown) => {
      say(`the index lacks the apps of ${region} until it publishes again: ${messageOf(thrown)}`);
      const last = regionsInOldIndex.find((it) => it.region === region); // A fleet file may still list a retired region.
      return last === undefined ? [] : [unreachableRegionRow(fleet, last, wallMs)];
    }),
  );
  return rows.flat();
}

/**
 * A heartbeat row for an unreachable region, which commands need in order to find it. Its generation, a number that
 * rises with each restore of the region, is reset to 1. If the old index had it too high, routers would otherwise
 * reject the region's publications.
 */
function unreachableRegionRow(fleet: Fleet, { region, heartbeatMs }: KnownRegion, wallMs: number): RowWrite {
  return heartbeatRow(fleet, region, { generation: 1, apps: 0 }, Math.min(heartbeatMs, wallMs));
}

async function rowsOf(fleet: Fleet, region: string, wallMs: number): Promise<RowWrite[]> {
  const client = await findRegionAgent(fleet, region);
  const { generation } = await client.call(API.getBorder); // The status of the region's publishing to the index.
  const { apps } = await client.call(API.listRegionApps, { timeoutMs: LIST_WITHIN_MS });
  const rows = apps
    .filter(({ app }) => appNameProblem(app) === undefined)
    // `highWater` becomes the row's timestamp.
    .map((it) => ({ ...it, highWater: EARLIEST }));
  return [
    heartbeatRow(fleet, region, { generation, apps: rows.length }, wallMs),
    ...placementWrites(region, generation, rows),
  ];
}

function heartbeatRow(
  fleet: Fleet,
  region: string,
  facts: { generation: number; apps: number },
  lastHeardMs: number,
): RowWrite {
  const agents = agentsOf(fleet, region);
  const apis = agents.slice(0, APIS_MAX).map(({ api }) => api);
  const beat = { ...facts, highWater: EARLIEST, apis, agents: agents.length, location: undefined };
  // The row has two times: `EARLIEST` decides conflicts between writes, and the other gives the heartbeat's age.
  return heartbeatWrite(region, beat, Number(EARLIEST), lastHeardMs);
}
