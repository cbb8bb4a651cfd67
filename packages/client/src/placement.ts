/**
 * The client's types for the responses that say where an app runs, as `/v1/openapi.json` describes them. A placement
 * lists the app's regions with their machine rows, and an endpoint is an address to connect to.
 */
export interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
  readonly port?: number;
  readonly worker?: string;
  /** `critical` means that the machine's worker, registrar or region is unreachable. */
  readonly health: "passing" | "critical";
  readonly tags?: readonly string[];
  /** The weight relative to the other machines in the region. Omitted if it is 1. */
  readonly weight?: number;
  /**
   * The machine's share of the traffic, from 0 to 1. Omitted while the first region's usable machines get equal shares.
   */
  readonly share?: number;
}

type Row = Readonly<Record<string, unknown>>;

/** Why machines of a region get no traffic. */
interface Out {
  /** The whole region is drained. */
  readonly drained?: true;
  readonly workers?: Readonly<Record<string, "removed" | "drained" | "shut-down" | "evicted" | "left" | "renamed">>;
  /** Registrars whose leases have expired, given as the prefixes of their rows' ids. */
  readonly registrars?: readonly string[];
  /** By worker, the ids of machines that came from a former host of that name. */
  readonly former?: Readonly<Record<string, Readonly<Record<string, true>>>>;
  /** Workers that have been unreachable for over an hour. */
  readonly departed?: readonly string[];
  /**
   * Running workers whose machines are avoided in favour of others in the region, each with the cause: `late`,
   * `returning` or `flapping`.
   */
  readonly unconfirmed?: Readonly<Record<string, string>>;
  /** By id, the failed check of a stopped machine. */
  readonly checks?: Readonly<Record<string, string>>;
}

/** A machine's move between regions. */
interface MoveNote {
  /** Higher than that of every earlier move of this id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The destination, or for `here` the source. */
  readonly region: string;
  /** A copy of the machine's row at the destination. */
  readonly row?: Row;
  /** When the machine's first move began. It tells apart machines that have had the same id. */
  readonly life?: number;
  /** The region in which that first move began. */
  readonly origin?: string;
  /** Set while the move is unfinished. */
  readonly open?: true;
  /** When the row was restored from the copy, after its region had lost it. */
  readonly copied?: number;
  /** Set once the index has had time to list the destination. */
  readonly late?: true;
}

export interface PlacedRegion {
  readonly region: string;
  /** `serving` if the app has a started machine in the region, and otherwise `standby`. */
  readonly class?: "serving" | "standby";
  readonly grade: "live" | "fresh" | "stale" | "expired";
  readonly ageMs: number;
  /** Where the data is from: the region now, an earlier response of the region, or the index, which has no rows. */
  readonly source: "region" | "kept" | "index";
  readonly instances: readonly Row[];
  /** The number of machines that were omitted because the app is too large. */
  readonly leftOut?: number;
  /** The rows lack long values or some columns, since the app is too large. */
  readonly shortened?: true;
  /**
   * The workers that are down or drained, by the column that names them. `endpoints` already accounts for `hosts`,
   * `out` and `moves`.
   */
  readonly hosts?: Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;
  readonly out?: Out;
  /** Moves between regions, by machine id. */
  readonly moves?: Readonly<Record<string, MoveNote>>;
  /** Workers whose writes arrive late. `maxAge` leaves their machines out of `endpoints()`. */
  readonly lateWorkers?: readonly string[];
  /** Set if the region is unreachable, or has only just returned. It then ranks behind the other regions. */
  readonly contact?: "lost" | "returning";
  /** Fewer than half of the region's agents are left. It keeps its rank although `contact` says `returning`. */
  readonly minority?: true;
  /** The regions that rank before this one although they are farther away. */
  readonly nearerThan?: readonly string[];
  readonly note?: string;
}

export interface Placement {
  readonly app: string;
  /** `absent` means that every region is known not to have the app. */
  readonly result: "found" | "absent";
  /** The nearest region first. */
  readonly regions: readonly PlacedRegion[];
  /** Where to connect. Undefined if no region has reported its machines. */
  readonly endpoints?: readonly Endpoint[];
  /** False if a region did not respond, and may have more machines. */
  readonly complete?: boolean;
  /** The regions that did not respond. Watches omit this field. */
  readonly missing?: EndpointList["missing"];
  /** Only for a request that waits for a write: whether a region with that write has answered. */
  readonly hasWaited?: boolean;
}

export interface EndpointList {
  readonly app: string;
  /** `absent` means that every region is known not to have the app. */
  readonly result: "found" | "absent";
  /** The nearest region first. Machines of a lost region come last, as `critical`. */
  readonly endpoints: readonly Endpoint[];
  /** False if a region did not respond, and may have more machines. */
  readonly complete: boolean;
  /** The list has every change that is older than this. */
  readonly ageMs: number;
  /** The regions that did not answer. */
  readonly missing?: readonly { readonly region: string; readonly reason: string }[];
}
