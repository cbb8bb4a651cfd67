/** Asks where an app runs, once or for good. */
import type { Ask } from "./agents.js";
import { type Answer, askOne, type Call, call, type Caller } from "./calls.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { isNoWorse, type Listing } from "./gaps.js";
import { type EndpointList, type Placement, placementAfter, type WatchEvent, withList } from "./placement.js";
import { follow, type Follower, warn } from "./streams.js";
import { segmentOf } from "./values.js";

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
  /** Refuses a list that is older than so many seconds. Give at least 2. */
  readonly maxAge?: number;
  /** Only so many machines, the nearest first. */
  readonly nearest?: number;
}

export async function resolve(caller: Caller, app: string, { near, maxAge }: ResolveOptions): Promise<Placement> {
  return call(caller, listCall<Placement>(app, "placement", { near, max_age: maxAge }));
}

export async function endpoints(caller: Caller, app: string, options: EndpointsOptions): Promise<EndpointList> {
  const wanted = { ...selectionOf(options), max_age: options.maxAge, nearest: options.nearest };
  return call(caller, listCall<EndpointList>(app, "endpoints", wanted));
}

type Wanted = Readonly<Record<string, string | number | readonly string[] | undefined>>;

function selectionOf({ near, tags, regions }: WatchOptions): Wanted {
  return { near, tag: tags, regions: regions?.join(",") };
}

function pathOf(app: string, route: string, wanted: Wanted): string {
  const query = new URLSearchParams();
  for (const [name, values = []] of Object.entries(wanted))
    for (const value of [values].flat()) query.append(name, String(value));
  return `/v1/apps/${segmentOf(app)}/${route}${query.toString() === "" ? "" : "?"}${query.toString()}`;
}

function listCall<T extends Listing>(app: string, route: string, wanted: Wanted): Call<T> {
  const read = (answer: Answer): T => resultIn(answer, app) as T;
  return { path: pathOf(app, route, wanted), isNoWorse, accept: [404, 503], read };
}

function resultIn({ status, text }: Answer, app: string): object {
  const found = text.startsWith("{") ? (JSON.parse(text) as { readonly result?: string }) : undefined;
  if (found?.result === "found" || found?.result === "absent") return found;
  if (found?.result === undefined) throw errorOf(status, text);
  throw appUnknown(app);
}

function appUnknown(app: string): PatinaError {
  return new PatinaError("app-unknown", `no region could say where ${app} is`, { status: 503, hint: "Try again." });
}

export async function* watch(
  follower: Follower,
  app: string,
  options: WatchOptions,
): AsyncGenerator<Placement, void, void> {
  const wanted = { everywhere: "true", ...selectionOf(options) };
  let token: string | undefined;
  let state: Placement | undefined;
  let present: Listing = {};
  /** The agents that have had no list since the last one. */
  const unable = new Set<string>();
  const read = async (events: readonly unknown[], url: string): Promise<Placement[]> => {
    const states: Placement[] = [];
    const before = state;
    let reached = token;
    for (const event of events as readonly WatchEvent[]) {
      if (Object.keys(event).length === 0) continue; // Keeps the connection open.
      if ("region" in event && typeof event.region === "string") throw onlyRoutersWatch();
      state = placementAfter(state, event);
      reached = "token" in event ? event.token : undefined;
      if (state !== undefined && !isUnknown(event)) states.push(state);
    }
    const last = states.at(-1);
    const isOfEarlierAgent = last !== undefined && last.complete === undefined;
    token = undefined; // If the question below fails, these events must come again.
    const told = isOfEarlierAgent ? [await listedAt(follower, url, last, options)] : states;
    const hasList = told.at(-1)?.endpoints !== undefined && state === last;
    if (hasList) unable.clear();
    else if (state !== before && state !== undefined && !unable.has(url)) {
      // Another agent may know. The last one that is asked keeps the watch, and tells as soon as it can.
      if (unable.add(url).size < follower.agents.urls.length) throw appUnknown(app);
      (follower.onRetry ?? warn)(appUnknown(app));
    }
    [token, present] = [reached, told.at(-1) ?? present];
    return told;
  };
  const next = (): Ask => ({ path: pathOf(app, "watch", { ...wanted, from: token }) });
  const isPassed = (event: unknown): boolean => {
    const tried = placementAfter(undefined, event as WatchEvent);
    return tried?.endpoints !== undefined && (unable.size > 0 || isNoWorse(tried, present));
  };
  const trial = { ask: next(), isPassed };
  for await (const states of follow(follower, { next, read, trial })) yield* states;
}

/** No region could say where the app is, so the caller keeps its last list. */
function isUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}

/** The watches of 0.3.0 and before select nothing, order regions by name, and have no shares. So an event only says when to ask for the list. */
async function listedAt(caller: Caller, url: string, state: Placement, options: WatchOptions): Promise<Placement> {
  if (state.result === "absent") return { ...state, endpoints: [], complete: true };
  const wanted = selectionOf(options);
  const outcome = await askOne(caller, url, listCall<EndpointList>(state.app, "endpoints", wanted));
  if ("value" in outcome) return withList(state, outcome.value);
  const { error } = outcome;
  if (error.code === "app-unknown") return withList(state, undefined);
  // Routers of 0.1.0 lack the route. Their own list has to do, unless it would have machines that the caller has ruled out.
  if (error.status === 404 && options.tags === undefined && options.regions === undefined) return state;
  throw error;
}

function onlyRoutersWatch(): PatinaError {
  const message = "this worker is of an earlier release, in which only routers watch placements";
  return new PatinaError("bad-request", message, { status: 400, hint: "Connect to the global agents for `watch`." });
}
