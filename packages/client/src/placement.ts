/** Where an app runs, as `/v1/openapi.json` describes it. */
export interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
  readonly port?: number;
  readonly worker?: string;
  /** `critical`: the machine's worker, registrar or region is silent. */
  readonly health: "passing" | "critical";
  readonly tags?: readonly string[];
  /** It counts within the machine's region. Left out if it is 1. */
  readonly weight?: number;
  /** Its part of the traffic, from 0 to 1. Left out while the usable machines of the first region get equal parts. */
  readonly share?: number;
}

type Row = Readonly<Record<string, unknown>>;

/** Why machines of a region get no traffic. */
interface Out {
  /** The whole region is drained. */
  readonly drained?: true;
  readonly workers?: Readonly<Record<string, "removed" | "drained" | "shut-down" | "evicted" | "left" | "renamed">>;
  /** Silent registrars, as the beginnings of their rows' ids. */
  readonly registrars?: readonly string[];
  /** By worker, the ids of machines that came from a former host of that name. */
  readonly former?: Readonly<Record<string, Readonly<Record<string, true>>>>;
  /** Silent workers that have been gone for over an hour. */
  readonly departed?: readonly string[];
  /** Running workers whose machines yield to others of the region, each with the cause: `late`, `returning` or `flapping`. */
  readonly unconfirmed?: Readonly<Record<string, string>>;
  /** By id, the failed check of a stopped machine. */
  readonly checks?: Readonly<Record<string, string>>;
}

/** A machine's move between regions. */
interface MoveNote {
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The destination, or for `here` the source. */
  readonly region: string;
  readonly row?: Row;
  readonly life?: number;
  readonly origin?: string;
  readonly open?: true;
  readonly copied?: number;
  readonly late?: true;
}

export interface PlacedRegion {
  readonly region: string;
  readonly class?: "serving" | "standby";
  readonly grade: "live" | "fresh" | "stale" | "expired";
  readonly ageMs: number;
  readonly source: "region" | "kept" | "index";
  readonly instances: readonly Row[];
  /** The number of further machines, in an app that is too large. */
  readonly leftOut?: number;
  /** The rows lack long values or some columns, since the app is too large. */
  readonly shortened?: true;
  /** By column, the workers in it that are down or drained. `endpoints` takes this and the next two into account. */
  readonly hosts?: Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;
  readonly out?: Out;
  /** By the machine's id. */
  readonly moves?: Readonly<Record<string, MoveNote>>;
  /** Workers whose writes arrive late. `maxAge` leaves their machines out of `endpoints()`. */
  readonly lateWorkers?: readonly string[];
  /** Only for a region that has fallen silent. It ranks behind the others. */
  readonly contact?: "lost" | "returning";
  /** Less than half of its agents is left. It keeps its rank although `contact` says `returning`. */
  readonly minority?: true;
  /** Regions that rank before this one, although it is nearer. */
  readonly nearerThan?: readonly string[];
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
  /** Only for a request that waits for a write: whether a region with that write has answered. */
  readonly hasWaited?: boolean;
}

export interface EndpointList {
  readonly app: string;
  /** `absent` is certain. */
  readonly result: "found" | "absent";
  /** The nearest region first. Machines of a lost region come last, as `critical`. */
  readonly endpoints: readonly Endpoint[];
  /** False if a region did not answer, and may have more. */
  readonly complete: boolean;
  /** The list has every change that is older than this. */
  readonly ageMs: number;
  /** The regions that did not answer. */
  readonly missing?: readonly { readonly region: string; readonly reason: string }[];
}

/** The app's list after a change. */
type Listed = Pick<Placement, "endpoints" | "complete"> & { readonly token: string };

/** An event of a watch. */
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
    const { missing: _unknown, ...state } = event.snapshot;
    return withResult(state);
  }
  if (before === undefined || "lagged" in event || "reset" in event) return undefined; // A snapshot follows.
  const name = "gone" in event ? event.gone : event.region.region;
  const at = before.regions.findIndex(({ region }) => region === name);
  const regions = before.regions.filter(({ region }) => region !== name);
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
