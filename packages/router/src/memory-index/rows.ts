/**
 * Validates rows of the global index before they enter a router's in-memory map. Their writers have validated them too,
 * but every router receives every row, so without this check one invalid row would break all routers at once.
 */
import { appNameProblem, type Hlc, HLC_MAX, type SqlValue, usableApi } from "@patina/base";
import { type Location, REGION_NAME, type RegionState, type Route } from "@patina/placement";

/** Routes use these constants instead of the strings read from rows, so that millions of routes share two strings. */
const CLASSES = ["serving", "standby"] as const;
const APIS_MAX = 64;

/** Says that a region runs an app. Once validated, it becomes a `Route`. */
export interface PlacementRow {
  readonly app: SqlValue;
  readonly region: SqlValue;
  readonly class: SqlValue;
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
}

/** A region's heartbeat. */
export interface RegionRow {
  readonly region: SqlValue;
  readonly generation: SqlValue;
  readonly heartbeatMs: SqlValue;
  /** The URLs of the region's agents, as a JSON list. */
  readonly apis: SqlValue;
  readonly apps: SqlValue;
  /** A JSON object, or empty. */
  readonly location: SqlValue;
}

/** The parsed row, or why it is invalid. */
export type Validated<T> = { readonly good: T } | { readonly bad: string };

export function validatePlacement(row: PlacementRow): Validated<Route> {
  const { app, region, class: cls, epoch, hlc } = row;
  const problem = typeof app === "string" ? appNameProblem(app) : "the app's name is not text";
  if (problem !== undefined) return { bad: problem };
  if (!isRegionName(region)) return { bad: "the region's name is invalid" };
  const knownClass = CLASSES.find((each) => each === cls);
  if (knownClass === undefined) return { bad: `class ${String(cls).slice(0, 32)} is not known` };
  // `epoch` is the region's generation, which each restore increases. `hlc` is a hybrid logical clock's timestamp.
  const generation = wholeNumber(epoch);
  if (generation === undefined || generation < 1) return { bad: "the generation is not a positive number" };
  if (typeof hlc !== "bigint" || hlc < 0n || hlc > HLC_MAX) return { bad: "the high-water mark is not a timestamp" };
  return { good: { region, class: knownClass, generation, highWater: hlc satisfies Hlc } };
}

export function validateRegion(row: RegionRow): Validated<RegionState> {
  const { region } = row;
  if (!isRegionName(region)) return { bad: "the region's name is invalid" };
  const generation = wholeNumber(row.generation);
  if (generation === undefined || generation < 1) return { bad: "the generation is not a positive number" };
  const heartbeatMs = wholeNumber(row.heartbeatMs);
  if (heartbeatMs === undefined || heartbeatMs < 0) return { bad: "the time of the heartbeat is not a number" };
  const listed = json(row.apis);
  if (!Array.isArray(listed)) return { bad: "the agents are not a list" };
  const apis = (listed as readonly unknown[]).slice(0, APIS_MAX).flatMap(apiIn);
  if (listed.length > 0 && apis.length === 0) return { bad: "no agent has an http address that routers can use" };
  const apps = wholeNumber(row.apps);
  if (apps === undefined || apps < 0) return { bad: "the number of apps is invalid" };
  const location = row.location === "" || row.location === null ? undefined : json(row.location);
  if (location !== undefined && !isLocation(location)) return { bad: "the location is not a latitude and longitude" };
  return { good: { region, generation, heartbeatMs, apis, apps, ...(location === undefined ? {} : { location }) } };
}

function isRegionName(value: SqlValue): value is string {
  return typeof value === "string" && REGION_NAME.test(value);
}

/** One agent with an unusual address must not hide its region, so that address is left out. */
function apiIn(value: unknown): string[] {
  const api = typeof value === "string" ? usableApi(value) : undefined;
  return api === undefined ? [] : [api];
}

function isLocation(value: unknown): value is Location {
  if (typeof value !== "object" || value === null) return false;
  const { lat, lon } = value as Partial<Location>;
  return isWithin(lat, 90) && isWithin(lon, 180);
}

function isWithin(value: unknown, most: number): boolean {
  return typeof value === "number" && Math.abs(value) <= most;
}

function wholeNumber(value: SqlValue): number | undefined {
  const number = typeof value === "bigint" ? Number(value) : value;
  return typeof number === "number" && Number.isSafeInteger(number) ? number : undefined;
}

function json(value: SqlValue): unknown {
  if (typeof value !== "string") return undefined;
  try {
    return JSON.parse(value);
  } catch {
    return undefined; // Invalid JSON counts as a missing value.
  }
}
