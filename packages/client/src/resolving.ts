/**
 * Implements the client's one-off lookups of where an app runs. `resolve` returns the app's regions with their rows,
 * and `endpoints` returns only the addresses to connect to. Watches reuse the functions that build the requests.
 */
import { type Answer, type Call, call, type Caller } from "./calls.ts";
import { errorOf, PatinaError } from "./patina-error.ts";
import { isNoWorse, type Listing } from "./gaps.ts";
import type { EndpointList, Placement } from "./placement.ts";
import { segmentOf } from "./values.ts";

export interface ResolveOptions {
  /** A region, or `LATITUDE,LONGITUDE`: nearer regions come first. */
  readonly near?: string;
  /** Accepts an answer that is this many seconds old, which is faster. */
  readonly maxAge?: number;
  readonly signal?: AbortSignal;
}

export interface WatchOptions extends Omit<ResolveOptions, "maxAge"> {
  /** Only machines that have all of these tags. */
  readonly tags?: readonly string[];
  /** Only machines of these regions. */
  readonly regions?: readonly string[];
}

export interface EndpointsOptions extends WatchOptions {
  /** Rejects a list that is older than this many seconds. Use at least 2. */
  readonly maxAge?: number;
  /** Returns only this many machines, starting with the nearest. */
  readonly nearest?: number;
}

export async function resolve(caller: Caller, app: string, { near, maxAge }: ResolveOptions): Promise<Placement> {
  return call(caller, listCall<Placement>(app, "placement", { near, max_age: maxAge }));
}

export async function endpoints(caller: Caller, app: string, options: EndpointsOptions): Promise<EndpointList> {
  const wanted = { ...selectionOf(options), max_age: options.maxAge, nearest: options.nearest };
  return call(caller, listCall<EndpointList>(app, "endpoints", wanted));
}

/** Query parameters by name. A list repeats its parameter, and undefined omits it. */
export type Wanted = Readonly<Record<string, string | number | readonly string[] | undefined>>;

export function selectionOf({ near, tags, regions }: WatchOptions): Wanted {
  return { near, tag: tags, regions: regions?.join(",") };
}

export function pathOf(app: string, route: string, wanted: Wanted): string {
  const query = new URLSearchParams();
  for (const [name, values = []] of Object.entries(wanted))
    for (const value of [values].flat()) query.append(name, String(value));
  return `/v1/apps/${segmentOf(app)}/${route}${query.toString() === "" ? "" : "?"}${query.toString()}`;
}

/** Builds a lookup. Statuses 404 and 503 are accepted, because they come with the results `absent` and `unknown`. */
export function listCall<T extends Listing>(app: string, route: string, wanted: Wanted): Call<T> {
  const read = (answer: Answer): T => resultIn(answer, app) as T;
  return { path: pathOf(app, route, wanted), isNoWorse, accept: [404, 503], read };
}

function resultIn({ status, text }: Answer, app: string): object {
  const body = text.startsWith("{") ? (JSON.parse(text) as { readonly result?: string }) : undefined;
  if (body?.result === "found" || body?.result === "absent") return body;
  // A body without a result is an ordinary error. The only remaining result is `unknown`.
  if (body?.result === undefined) throw errorOf(status, text);
  throw appUnknown(app);
}

export function appUnknown(app: string): PatinaError {
  return new PatinaError("app-unknown", `no region could say where ${app} is`, { status: 503, hint: "Try again." });
}
