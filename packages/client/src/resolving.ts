/** Asks where an app runs, once or for good. */
import type { Ask } from "./agents.js";
import { type Answer, call, type Caller } from "./calls.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { type Placement, placementAfter, type WatchEvent } from "./placement.js";
import { follow, type Follower } from "./streams.js";
import { segmentOf } from "./values.js";

export async function resolve(
  caller: Caller,
  app: string,
  { near, maxAge }: { readonly near?: string; readonly maxAge?: number },
): Promise<Placement> {
  const wanted = {
    ...(near === undefined ? {} : { near }),
    ...(maxAge === undefined ? {} : { max_age: String(maxAge) }),
  };
  const path = `/v1/apps/${segmentOf(app)}/placement?${new URLSearchParams(wanted).toString()}`;
  return call(caller, { path, accept: [404, 503], read: (answer) => placementIn(answer, app) });
}

function placementIn({ status, text }: Answer, app: string): Placement {
  const found = text.startsWith("{") ? (JSON.parse(text) as { readonly result?: string }) : undefined;
  if (found?.result === "found" || found?.result === "absent") return found as Placement;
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
