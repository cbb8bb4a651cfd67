/** Asks where an app runs, once or for good. */
import type { Ask } from "./agents.js";
import { type Answer, call, type Caller } from "./calls.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { type EndpointList, type Placement, placementAfter, type WatchEvent } from "./placement.js";
import { follow, type Follower } from "./streams.js";
import { segmentOf } from "./values.js";

export interface ResolveOptions {
  /** A region, or `LATITUDE,LONGITUDE`: nearer regions come first. */
  readonly near?: string;
  /** Accepts an answer that is this many seconds old, which is faster. */
  readonly maxAge?: number;
  readonly signal?: AbortSignal;
}

export interface EndpointsOptions extends ResolveOptions {
  /** Refuses a list that is older than so many seconds. Give at least 2. */
  readonly maxAge?: number;
  /** Only machines that have all of these tags. */
  readonly tags?: readonly string[];
  /** Only so many machines, the nearest first. */
  readonly nearest?: number;
  /** Only machines of these regions. */
  readonly regions?: readonly string[];
}

export async function resolve(caller: Caller, app: string, { near, maxAge }: ResolveOptions): Promise<Placement> {
  return (await ask(caller, app, "placement", { near, max_age: maxAge })) as Placement;
}

export async function endpoints(caller: Caller, app: string, options: EndpointsOptions): Promise<EndpointList> {
  const { near, maxAge, tags, nearest, regions } = options;
  const wanted = { near, max_age: maxAge, tag: tags, nearest, regions: regions?.join(",") };
  return (await ask(caller, app, "endpoints", wanted)) as EndpointList;
}

type Wanted = Readonly<Record<string, string | number | readonly string[] | undefined>>;

async function ask(caller: Caller, app: string, route: string, wanted: Wanted): Promise<object> {
  const query = new URLSearchParams();
  for (const [name, values = []] of Object.entries(wanted))
    for (const value of [values].flat()) query.append(name, String(value));
  const path = `/v1/apps/${segmentOf(app)}/${route}${query.toString() === "" ? "" : "?"}${query.toString()}`;
  return call(caller, { path, accept: [404, 503], read: (answer) => resultIn(answer, app) });
}

function resultIn({ status, text }: Answer, app: string): object {
  const found = text.startsWith("{") ? (JSON.parse(text) as { readonly result?: string }) : undefined;
  if (found?.result === "found" || found?.result === "absent") return found;
  if (found?.result === undefined) throw errorOf(status, text);
  throw new PatinaError("app-unknown", `no region could say where ${app} is`, { status: 503, hint: "Try again." });
}

export async function* watch(follower: Follower, app: string): AsyncGenerator<Placement, void, void> {
  let token: string | undefined;
  let state: Placement | undefined;
  const next = (): Ask => {
    const from = token === undefined ? "" : `&from=${encodeURIComponent(token)}`;
    return { path: `/v1/apps/${segmentOf(app)}/watch?everywhere=true${from}` };
  };
  for await (const events of follow<WatchEvent>(follower, { next })) {
    for (const event of events) {
      if (Object.keys(event).length === 0) continue; // Keeps the connection open.
      if ("region" in event && typeof event.region === "string") {
        throw new PatinaError(
          "bad-request",
          "this worker is of an earlier release, in which only routers watch placements",
          {
            status: 400,
            hint: "Connect to the global agents for `watch`.",
          },
        );
      }
      state = placementAfter(state, event);
      token = "token" in event ? event.token : undefined;
      // No region could say where the app is, so the caller keeps its last list.
      const isUnknown = "snapshot" in event && event.snapshot.missing !== undefined;
      if (state !== undefined && !isUnknown) yield state;
    }
  }
}
