/**
 * Builds the rows of a new global index (which regions run each app) by asking every region for its current apps. It is
 * used when an operator restores the global tier with `--from regions`. An index that started empty would hide running
 * apps until their regions had published them again.
 */
import { appNameProblem, messageOf, type RowWrite } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOf, findRegionAgent, findRouter, type Fleet, mapLimited } from "@patina/operator";
import { heartbeatWrite, placementWrites } from "@patina/router";
import type { RestoreCluster } from "./request.ts";
import { type KnownRegion, regionsAt } from "./routers.ts";

const LIST_WITHIN_MS = 120_000;
/** The most agent URLs to record for a region. A few are enough, because the region's next heartbeat replaces them. */
const APIS_MAX = 8;
/** The timestamp of all generated rows. It is so low that the region's own writes always overwrite these rows. */
const EARLIEST = 1n;

/**
 * Returns the index rows: a heartbeat row for each region, and a placement row for each of the region's apps. An
 * unreachable region gets at most its heartbeat row, and publishes its apps when it is back.
 */
export async function freshIndex({ fleet, say }: RestoreCluster, wallMs: number): Promise<RowWrite[]> {
  const regionsInOldIndex = await regionsAt(await findRouter(fleet));
  const rows = await mapLimited(Object.keys(fleet.regions), async (region) =>
    fetchRegionRows(fleet, region, wallMs).catch((thrown: unknown) => {
      say(`the index lacks the apps of ${region} until it publishes again: ${messageOf(thrown)}`);
      // The fleet file may still list a retired region. Such a region is not in the old index, and gets no row.
      const oldEntry = regionsInOldIndex.find((it) => it.region === region);
      return oldEntry === undefined ? [] : [unreachableRegionRow(fleet, oldEntry, wallMs)];
    }),
  );
  return rows.flat();
}

/**
 * Returns the heartbeat row of an unreachable region, so that commands can still find the region.
 *
 * The row includes the region's generation, a number that each restore increases. The old index may wrongly say 5 for a
 * region that is at 3, and routers would then reject the region's updates. This row therefore says 1.
 */
function unreachableRegionRow(fleet: Fleet, { region, heartbeatMs }: KnownRegion, wallMs: number): RowWrite {
  return heartbeatRow(fleet, region, { generation: 1, apps: 0 }, Math.min(heartbeatMs, wallMs));
}

async function fetchRegionRows(fleet: Fleet, region: string, wallMs: number): Promise<RowWrite[]> {
  const client = await findRegionAgent(fleet, region);
  const { generation } = await client.call(API.getBorder); // The "border" publishes the region's apps.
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
  // `EARLIEST` becomes the row's timestamp. `lastHeardMs` is stored in a column, and shows how old the heartbeat is.
  return heartbeatWrite(region, beat, Number(EARLIEST), lastHeardMs);
}
