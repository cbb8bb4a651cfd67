/**
 * The client's types for the responses that say where an app runs, as `/v1/openapi.json` describes them. An endpoint is
 * an address to connect to. A placement also lists the app's regions and its instances ("machines"), each of which is a
 * database row and runs on a host ("worker"). A global index records which regions have each app.
 */
export interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
  readonly port?: number;
  readonly worker?: string;
  /** `critical` means that the machine's worker, its region, or the process that registered it is unreachable. */
  readonly health: "passing" | "critical";
  readonly tags?: readonly string[];
  /** The weight relative to the other machines in the region. Omitted if it is 1. */
  readonly weight?: number;
  /**
   * The machine's share of the traffic, from 0 to 1. Omitted if the traffic is simply divided equally among the first
   * region's usable machines.
   */
  readonly share?: number;
}

type Row = Readonly<Record<string, unknown>>;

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
  /** Set for a local app, whose endpoints come only from the caller's region. Watches omit this field. */
  readonly local?: true;
  /** Whether a region that has the awaited write has responded. Set only if the request waits for a write. */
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
  /** Set for a local app, whose endpoints come only from the caller's region. */
  readonly local?: true;
  /** The most by which the list can be out of date. */
  readonly ageMs: number;
  /** The regions that did not respond. */
  readonly missing?: readonly { readonly region: string; readonly reason: string }[];
}

/** One region of a placement. A client needs none of this to connect, because `endpoints` already accounts for it. */
export interface PlacedRegion {
  readonly region: string;
  /** `serving` if the app has a started machine in the region, and otherwise `standby`. */
  readonly class?: "serving" | "standby";
  /** `live` if the region is responding. The other grades stand for an increasingly old last heartbeat. */
  readonly grade: "live" | "fresh" | "stale" | "expired";
  /** The age of the data. It is 0 if the region has just confirmed it. */
  readonly ageMs: number;
  /**
   * The data's source: the `region` just now, a response `kept` from earlier, or the `index`, which has no machines.
   */
  readonly source: "region" | "kept" | "index";
  readonly instances: readonly Row[];
  /** The number of machines that were omitted because the app is too large. */
  readonly leftOut?: number;
  /** The rows lack long values or some columns, since the app is too large. */
  readonly shortened?: true;
  /**
   * The workers that are down or drained, grouped by the column that names them. For example,
   * `{ worker: { "iad-2": "dead" } }` applies to the machines whose column `worker` is `iad-2`.
   */
  readonly hosts?: Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;
  readonly out?: Out;
  /** Moves between regions, by machine id. */
  readonly moves?: Readonly<Record<string, MoveNote>>;
  /** Workers whose writes arrive late. `maxAge` leaves their machines out of `endpoints()`. */
  readonly lateWorkers?: readonly string[];
  /** Set if the region is unreachable, or has only just returned. This lowers its rank, except with `minority`. */
  readonly contact?: "lost" | "returning";
  /**
   * Set if fewer than half of the region's agents are left. Such a region keeps its rank, although `contact` says
   * `returning`. Only its excess traffic goes to other regions.
   */
  readonly minority?: true;
  /** The more distant regions that rank before this region, because this region is lost or on standby. */
  readonly nearerThan?: readonly string[];
  /** Describes a limitation of this region's data. */
  readonly note?: string;
}

/** Why machines of a region get no traffic. */
interface Out {
  /** The whole region is drained. */
  readonly drained?: true;
  readonly workers?: Readonly<Record<string, "removed" | "drained" | "shut-down" | "evicted" | "left" | "renamed">>;
  /** The id prefixes of machines whose registrar, the process that registers them, has let its lease expire. */
  readonly registrars?: readonly string[];
  /** For each worker, the ids of the machines that came from an earlier host of that name, or are in `reused`. */
  readonly former?: Readonly<Record<string, Readonly<Record<string, true>>>>;
  /** By dead worker and machine id, the running worker that has taken over the machine's address. */
  readonly reused?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Workers that have been unreachable for over an hour. */
  readonly departed?: readonly string[];
  /**
   * Running workers whose machines are avoided in favour of others in the region, each with the cause: `late`,
   * `returning` or `flapping`.
   */
  readonly unconfirmed?: Readonly<Record<string, string>>;
  /** Workers that are avoided in the same way because they have just stopped responding. */
  readonly suspected?: readonly string[];
  /** Workers that are avoided because an agent without a majority cannot reach them. Their traffic stays in the region. */
  readonly unreached?: readonly string[];
  /** The failed check of each stopped machine, by machine id. It has the cause, but not the check's output. */
  readonly checks?: Readonly<Record<string, string>>;
}

/**
 * One region's record of a machine's move. In a move from iad to fra, iad records `leaving` and later `gone`, and fra
 * records `here`.
 */
interface MoveNote {
  /** The move's number, which rises with each move of this machine id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The other region of the move: fra in iad's record, and iad in fra's record. */
  readonly region: string;
  /** A copy of the machine's new row, which lookups use until the destination has responded. */
  readonly row?: Row;
  /** When the machine's first move began. It tells apart machines that have had the same id. */
  readonly life?: number;
  /** The region in which that first move began. */
  readonly origin?: string;
  /** Set while the move is unfinished. */
  readonly open?: true;
  /** When the machine was restored from the copy in `row`. Set only if the destination had lost the machine. */
  readonly copied?: number;
  /** Set once the index has had time to list the destination. Lookups then ignore the copy in `row`. */
  readonly late?: true;
}
