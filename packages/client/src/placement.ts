/** Where an app runs, as `/v1/openapi.json` describes it. */
export interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
  readonly port?: number;
  readonly worker?: string;
  readonly health: "passing" | "critical";
}

export interface PlacedRegion {
  readonly region: string;
  readonly class?: "serving" | "standby";
  readonly grade: "live" | "fresh" | "stale" | "expired";
  readonly ageMs: number;
  readonly source: "region" | "kept" | "index";
  readonly instances: readonly Readonly<Record<string, unknown>>[];
  /** Only for a region that has fallen silent. It ranks behind the others. */
  readonly contact?: "lost" | "returning";
  readonly note?: string;
}

export interface Placement {
  readonly app: string;
  /** `absent` is certain. */
  readonly result: "found" | "absent";
  /** The nearest region first. */
  readonly regions: readonly PlacedRegion[];
  /** Where to connect; undefined if no region has told its machines. */
  readonly endpoints?: readonly Endpoint[];
  /** False if a region did not answer, and may have more. */
  readonly complete?: boolean;
  /** The regions that did not answer. Not in a watch. */
  readonly missing?: EndpointList["missing"];
}

export interface EndpointList {
  readonly app: string;
  /** `absent` is certain. */
  readonly result: "found" | "absent";
  /** The nearest region first. Machines of a lost region come last, as `critical`. */
  readonly endpoints: readonly (Endpoint & { readonly tags?: readonly string[] })[];
  /** False if a region did not answer, and may have more. */
  readonly complete: boolean;
  /** The list has every change that is older than this. */
  readonly ageMs: number;
  /** The regions that did not answer. */
  readonly missing?: readonly { readonly region: string; readonly reason: string }[];
}

/** An event of a watch. */
export type WatchEvent =
  | {
      readonly snapshot: Omit<Placement, "result" | "missing"> & { readonly missing?: unknown };
      readonly token: string;
    }
  | { readonly region: PlacedRegion; readonly endpoints?: readonly Endpoint[]; readonly token: string }
  | { readonly gone: string; readonly endpoints?: readonly Endpoint[]; readonly token: string }
  | { readonly lagged: number }
  | { readonly reset: string };

/** The placement after an event; undefined until a snapshot has come. */
export function placementAfter(before: Placement | undefined, event: WatchEvent): Placement | undefined {
  if ("snapshot" in event) {
    const { missing: _unknown, ...state } = event.snapshot;
    return withResult(state);
  }
  if (before === undefined || "lagged" in event || "reset" in event) return undefined; // A snapshot follows.
  const { endpoints: _, ...rest } = before;
  const name = "gone" in event ? event.gone : event.region.region;
  const at = before.regions.findIndex(({ region }) => region === name);
  const regions = before.regions.filter(({ region }) => region !== name);
  if (!("gone" in event)) regions.splice(at === -1 ? regions.length : at, 0, event.region);
  regions.sort((a, b) => Number(a.contact === "lost") - Number(b.contact === "lost"));
  return withResult({ ...rest, regions, ...(event.endpoints === undefined ? {} : { endpoints: event.endpoints }) });
}

function withResult(state: Omit<Placement, "result">): Placement {
  return { ...state, result: state.regions.length === 0 ? "absent" : "found" };
}
