/**
 * Applies the events of a watch to an app's placement. The agent first sends a `snapshot` of the whole placement. It
 * then sends `region` when a region changes or appears, and `gone` when the app leaves a region. `lagged` and `reset`
 * discard the placement, and are followed by a new snapshot.
 */
import type { PlacedRegion, Placement } from "./placement.ts";

/** The app's endpoint list after a change. `token` is the position from which the watch can resume. */
type Listed = Pick<Placement, "endpoints" | "complete"> & { readonly token: string };

export type WatchEvent =
  | {
      readonly snapshot: Omit<Placement, "result" | "missing"> & { readonly missing?: unknown };
      readonly token: string;
    }
  | ({ readonly region: PlacedRegion } & Listed)
  | ({ readonly gone: string } & Listed)
  | { readonly lagged: number }
  | { readonly reset: string };

/** The placement after an event; undefined until a snapshot has come. */
export function placementAfter(before: Placement | undefined, event: WatchEvent): Placement | undefined {
  if ("snapshot" in event) {
    // A snapshot has `missing` if the agent could not find out where the app runs. A watch's placement omits it.
    const { missing: _unknown, ...state } = event.snapshot;
    return withResult(state);
  }
  if (before === undefined || "lagged" in event || "reset" in event) return undefined; // A snapshot follows.
  const name = "gone" in event ? event.gone : event.region.region;
  const at = before.regions.findIndex(({ region }) => region === name);
  const regions = before.regions.filter(({ region }) => region !== name);
  // A changed region keeps its position, and a new one goes to the end. Lost regions then move behind all others.
  if (!("gone" in event)) regions.splice(at === -1 ? regions.length : at, 0, event.region);
  regions.sort((a, b) => Number(a.contact === "lost") - Number(b.contact === "lost"));
  const { endpoints, complete } = event;
  return withResult({
    app: before.app,
    regions,
    ...(endpoints !== undefined && { endpoints }),
    ...(complete !== undefined && { complete }),
  });
}

function withResult(state: Omit<Placement, "result">): Placement {
  return { ...state, result: state.regions.length === 0 ? "absent" : "found" };
}
