/** Asks where an app runs, once or for good. */
import type { Ask } from "./agents.js";
import { type Answer, type Call, call, type Caller } from "./calls.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { isNoWorse, type Listing } from "./gaps.js";
import { type EndpointList, type Placement, placementAfter, type WatchEvent } from "./placement.js";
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
  const read = (events: readonly unknown[], url: string): Placement[] => {
    const states: Placement[] = [];
    const before = state;
    let reached = token;
    for (const event of events as readonly WatchEvent[]) {
      if (Object.keys(event).length === 0) continue; // Keeps the connection open.
      if ("region" in event && typeof event.region === "string") throw agentTooOld(url);
      state = placementAfter(state, event);
      reached = "token" in event ? event.token : undefined;
      if (state !== undefined && !isUnknown(event)) states.push(state);
    }
    const last = states.at(-1);
    token = undefined; // After an error below, the watch starts over with a snapshot.
    if (last !== undefined && last.complete === undefined) throw agentTooOld(url);
    const hasList = last?.endpoints !== undefined && state === last;
    if (hasList) unable.clear();
    else if (state !== before && state !== undefined && !unable.has(url)) {
      // Another agent may know. The last one that is asked keeps the watch, and tells as soon as it can.
      if (unable.add(url).size < follower.agents.urls.length) throw appUnknown(app);
      (follower.onRetry ?? warn)(appUnknown(app));
    }
    [token, present] = [reached, last ?? present];
    return states;
  };
  const next = (): Ask => ({ path: pathOf(app, "watch", { ...wanted, from: token }) });
  const isPassed = (event: unknown): boolean => {
    const tried = placementAfter(undefined, event as WatchEvent);
    return (
      tried?.endpoints !== undefined && tried.complete !== undefined && (unable.size > 0 || isNoWorse(tried, present))
    );
  };
  const trial = { ask: next(), isPassed };
  for await (const states of follow(follower, { next, read, trial })) yield* states;
}

/** No region could say where the app is, so the caller keeps its last list. */
function isUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}

/** A watch of 0.3.0 or older ignores `tags` and `regions`, so its lists must not be used. The status makes the client try the next agent. */
function agentTooOld(url: string): PatinaError {
  const message = `${url} runs Patina 0.3.0 or older, whose watches this client cannot use`;
  return new PatinaError("not-ready", message, { status: 503, hint: "Upgrade that agent." });
}
