/** The answer of `GET /v1/apps`. A long list is read in a reader process and passed on in pieces, so that it holds up nothing else. */
import { appNameProblem, asAppError, type SqlValue } from "@patina/base";
import type { Api, GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type AppPlacement, type Detail, type PlacementClass, placementOf } from "./detail.js";

/** So many apps take a few milliseconds, which is less than waiting for a reader. */
const AT_ONCE_MAX = 2000;
const DEADLINE_MS = 60_000;

export async function appList(daemon: Daemon, detail: Detail): Promise<GivenAnswer<Api["listRegionApps"]> | Response> {
  const { name: region, generation } = daemon.store.cluster;
  const pieces = detail.hasMoreAppsThan(AT_ONCE_MAX) ? await readElsewhere(daemon, detail.allAppsQuery) : undefined;
  if (pieces === undefined) return { region, generation, apps: detail.apps() };
  const start = `{"region":${JSON.stringify(region)},"generation":${generation},"apps":[`;
  const body = Buffer.concat([Buffer.from(start), ...pieces, Buffer.from("]}")]);
  return new Response(body, { headers: { "content-type": "application/json" } });
}

/** For `patina status`, which would otherwise fetch megabytes for one number. */
export async function appCount(daemon: Daemon, detail: Detail): Promise<GivenAnswer<Api["listRegionApps"]>> {
  const { name: region, generation } = daemon.store.cluster;
  let count: number | undefined;
  try {
    if (detail.hasMoreAppsThan(AT_ONCE_MAX))
      for await (const rows of batchesOf(daemon, `SELECT count(*) FROM (${detail.allAppsQuery})`))
        count ??= Number(rows[0]?.[0]);
  } catch (thrown) {
    if (asAppError(thrown).code !== "sql-error") throw thrown;
  }
  return { region, generation, apps: [], count: count ?? detail.apps().length };
}

/** The items of a JSON list. Undefined if the view fails on a row: `Detail` then knows the last classes. */
async function readElsewhere(daemon: Daemon, sql: string): Promise<Buffer[] | undefined> {
  const pieces: Buffer[] = [];
  try {
    for await (const rows of batchesOf(daemon, sql)) {
      const items = JSON.stringify(rows.map(placementOf)).slice(1, -1);
      pieces.push(Buffer.from(pieces.length === 0 ? items : `,${items}`));
    }
    return pieces;
  } catch (thrown) {
    if (asAppError(thrown).code === "sql-error") return undefined;
    throw thrown;
  }
}

/** The apps that the region would publish to routers, each with its class. */
export async function appClasses(daemon: Daemon, detail: Detail): Promise<Map<string, PlacementClass>> {
  const classes = new Map<string, PlacementClass>();
  const add = (apps: readonly AppPlacement[]): void => {
    for (const it of apps) if (appNameProblem(it.app) === undefined) classes.set(it.app, it.class);
  };
  try {
    if (!detail.hasMoreAppsThan(AT_ONCE_MAX)) add(detail.apps());
    else for await (const rows of batchesOf(daemon, detail.allAppsQuery)) add(rows.map(placementOf));
  } catch (thrown) {
    if (asAppError(thrown).code !== "sql-error") throw thrown;
    add(detail.apps());
  }
  return classes;
}

/** Every app that a row names, whatever the view returns. */
export async function appNames(daemon: Daemon, detail: Detail): Promise<string[]> {
  if (!detail.hasMoreAppsThan(AT_ONCE_MAX)) return detail.named();
  const names: string[] = [];
  for (const sql of detail.nameQueries()) {
    for await (const rows of batchesOf(daemon, sql)) for (const [app] of rows) names.push(String(app));
  }
  return names;
}

async function* batchesOf(daemon: Daemon, sql: string): AsyncGenerator<SqlValue[][], void, void> {
  for await (const lines of (await daemon.query(sql, DEADLINE_MS)).batches) {
    const events = JSON.parse(`[${lines.trimEnd().replaceAll("\n", ",")}]`) as { row: [number, SqlValue[]] }[];
    yield events.map(({ row }) => row[1]);
  }
}
