/**
 * Lists or counts all apps of the region, for `GET /v1/apps` and for other code that needs every app. A short list is
 * read on the main thread. A long list is read in a separate reader process and arrives in batches, so that it does not
 * block other requests.
 *
 * If the view `app_placement` fails on a row, even a long list is read on the main thread, because `AppReader.apps` can
 * fall back to an app's last known class.
 */
import { appNameProblem, asAppError, type SqlValue } from "@patina/base";
import type { Api, GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type AppPlacement, type AppReader, type PlacementClass, placementOf } from "./app-reader.ts";

/**
 * Up to this many apps are read on the main thread. That takes a few milliseconds, which is less than waiting for a
 * reader process.
 */
const MAIN_THREAD_APPS_MAX = 2000;
const DEADLINE_MS = 60_000;

export async function appList(
  daemon: Daemon,
  appReader: AppReader,
): Promise<GivenAnswer<Api["listRegionApps"]> | Response> {
  const { name: region, generation } = daemon.database.cluster;
  const pieces = appReader.hasMoreAppsThan(MAIN_THREAD_APPS_MAX)
    ? await readInReaderProcess(daemon, appReader.allAppsQuery)
    : undefined;
  if (pieces === undefined) return { region, generation, apps: appReader.apps() };
  const start = `{"region":${JSON.stringify(region)},"generation":${generation},"apps":[`;
  const body = Buffer.concat([Buffer.from(start), ...pieces, Buffer.from("]}")]);
  return new Response(body, { headers: { "content-type": "application/json" } });
}

/** Returns only the number of apps. `patina status` would otherwise fetch megabytes for one number. */
export async function appCount(daemon: Daemon, appReader: AppReader): Promise<GivenAnswer<Api["listRegionApps"]>> {
  const { name: region, generation } = daemon.database.cluster;
  let count: number | undefined;
  try {
    if (appReader.hasMoreAppsThan(MAIN_THREAD_APPS_MAX))
      for await (const rows of batchesOf(daemon, `SELECT count(*) FROM (${appReader.allAppsQuery})`))
        count ??= Number(rows[0]?.[0]);
  } catch (thrown) {
    // If the SQL view has failed on a row, `count` stays undefined, and the main thread counts below.
    if (asAppError(thrown).code !== "sql-error") throw thrown;
  }
  return { region, generation, apps: [], count: count ?? appReader.apps().length };
}

/**
 * Reads the apps in a reader process, as pieces of the contents of a JSON array. Returns undefined if the SQL view
 * fails on a row.
 */
async function readInReaderProcess(daemon: Daemon, sql: string): Promise<Buffer[] | undefined> {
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
export async function appClasses(daemon: Daemon, appReader: AppReader): Promise<Map<string, PlacementClass>> {
  const classes = new Map<string, PlacementClass>();
  const add = (apps: readonly AppPlacement[]): void => {
    for (const it of apps) if (appNameProblem(it.app) === undefined) classes.set(it.app, it.class);
  };
  try {
    if (!appReader.hasMoreAppsThan(MAIN_THREAD_APPS_MAX)) add(appReader.apps());
    else for await (const rows of batchesOf(daemon, appReader.allAppsQuery)) add(rows.map(placementOf));
  } catch (thrown) {
    if (asAppError(thrown).code !== "sql-error") throw thrown;
    // The SQL view has failed on a row, and `apps()` falls back to the last known classes.
    add(appReader.apps());
  }
  return classes;
}

/** Lists every app that appears in a row, even if the view `app_placement` omits it. */
export async function appNames(daemon: Daemon, appReader: AppReader): Promise<string[]> {
  const few = appReader.namesIfAtMost(MAIN_THREAD_APPS_MAX);
  if (few !== undefined) return few;
  const names: string[] = [];
  for (const sql of appReader.nameQueries()) {
    for await (const rows of batchesOf(daemon, sql)) for (const [app] of rows) names.push(String(app));
  }
  return names;
}

/** Runs a query in a reader process, and parses its lines of JSON into batches of rows. */
async function* batchesOf(daemon: Daemon, sql: string): AsyncGenerator<SqlValue[][], void, void> {
  for await (const lines of (await daemon.query(sql, DEADLINE_MS)).batches) {
    // Each line holds a row's number, followed by its values.
    const events = JSON.parse(`[${lines.trimEnd().replaceAll("\n", ",")}]`) as { row: [number, SqlValue[]] }[];
    yield events.map(({ row }) => row[1]);
  }
}
