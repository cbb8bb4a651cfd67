/**
 * The messages of a link: from a router to an agent of a region, and from a worker to a router. Each is one line of JSON.
 * `ops/guide/inside/answers.md#the-link` describes their order, and decision 61 has the reasons.
 */
import type { DownWorkers, Moves, Out } from "@patina/endpoints";
import type { InstanceRow, Location, Missing, PlacedRegion, PlacementClass, Spellings } from "@patina/placement";

export type LinkRequest =
  /** The first request of a reader that takes patches, pieces and short records with these columns. Others get whole states. */
  | { readonly columns: readonly string[] }
  /** Send this app now, and after every change: as short records, or with `rows` as whole rows. */
  | { readonly follow: string; readonly rows?: boolean | undefined }
  | { readonly drop: string }
  /** Follow the whole rows of every app, or stop that. */
  | { readonly all: boolean }
  /** From a worker: leave out this region, which it knows itself. */
  | { readonly without: string }
  /** From a stale worker: send only this region, as its agents do, and only from one that is current. */
  | { readonly only: string }
  /** The reply to a `mark`. */
  | { readonly got: number }
  | Question;

/** Its answer proves that every earlier change of `apps` has been sent, unless it says that they are `owed`. */
export interface Question {
  readonly ask: number;
  readonly apps?: readonly string[] | undefined;
  /** `ORIGIN:VERSION` of a write that the agent waits for, at most for `wait_ms`. */
  readonly wait?: string | undefined;
  readonly wait_ms?: number | undefined;
  /** The reader still has apps from another agent, and wants to know which to request first. */
  readonly recent?: boolean | undefined;
}

/** What a connection carries. */
export type WireReply<Part> =
  | LinkReply<Part>
  /** What has changed since the app's last state on this connection. */
  | { readonly app: string; readonly patch: PartPatch }
  /** Some text of this app's long reply. The last piece has `end`: `base` for an earlier state, which only serves the next patch. */
  | { readonly piece: string; readonly text: string; readonly end?: "state" | "base" }
  /** No further patch or piece of this app follows. */
  | { readonly forget: string }
  /** Asks for `got`, from which the feed learns how much is under way. */
  | { readonly mark: number };

/** What a reader has once it has joined the pieces and applied the patches. */
export type LinkReply<Part> =
  | AppReply<Part>
  /** After `all`: every app has been sent once. */
  | { readonly whole: true }
  | Answer<Part>;

/** It has the app's whole state, or the reason why the agent cannot tell. */
export interface AppReply<Part> {
  readonly app: string;
  readonly part?: Part;
  readonly failure?: string;
  /** Patches of this state may follow. */
  readonly base?: true;
}

export interface AgentStatus {
  readonly generation: number;
  /** The agent has not caught up with its cluster. */
  readonly behind?: true;
  /**
   * From a router, the regions that it cannot reach, or only at a stale agent, or whose heartbeats its stale index lacks. From a worker, 1 if it
   * hears less than half of its region.
   */
  readonly unreached?: number;
  /** From a worker that hears less than half of its region: routers tell it which of the others run, so its lists hold. */
  readonly witnessed?: true;
  /** From a worker whose copy as a whole may lack changes: it has all that are older than this. */
  readonly stale_ms?: number;
  /** From a worker: some member is late there, or stale, and that may be the one that publishes the region's apps. */
  readonly uneven?: true;
  /** How old the oldest change is that it has not sent yet, apart from those of `late` apps. */
  readonly lag_ms: number;
  /** Apps whose changes take longer, each with a lag of its own. So a large app does not age the others. */
  readonly late?: readonly (readonly [app: string, lagMs: number])[];
  /** From a router: regions whose changes take longer than `lag_ms` says, and by how much. So a slow region does not age the others. */
  readonly slow?: readonly (readonly [region: string, byMs: number])[];
  /** From a router that has understood `only`. The other fields are then about that region alone. */
  readonly relays?: true;
  /**
   * From a worker and a relay, whenever they have changed: the workers that were drained or removed last, and an empty name for a drained region.
   * A removal deletes its worker's rows, so no app's state could tell that worker.
   */
  readonly excluded?: readonly string[] | undefined;
  /** From a router, whenever they have changed. */
  readonly regions?: readonly KnownPlace[];
}

export interface Answer<Part> extends AgentStatus {
  readonly answered: number;
  /** The apps of the question that this connection does not follow. */
  readonly apps?: readonly AppReply<Part>[];
  /** The apps of the question that are too large for an answer, or whose latest state is still on its way. */
  readonly owed?: readonly string[];
  /** The apps that have changed in the last seconds, if the question asked for them. */
  readonly recent?: readonly string[];
  /** Whether the awaited write belongs to this region. */
  readonly waited?: boolean;
  readonly failure?: string;
}

export interface KnownPlace {
  readonly region: string;
  readonly location?: Location;
}

/** An app in one region, as an agent of that region tells it. */
export interface RegionPart {
  readonly generation: number;
  /** Null if the region does not have the app. */
  readonly class: PlacementClass | null;
  readonly machines: readonly InstanceRow[];
  readonly hosts?: DownWorkers;
  readonly moves?: Moves;
  readonly out?: Out;
  /** With whole rows: by worker, the address that its agent advertises, if one of its machines has another. */
  readonly nodes?: Readonly<Record<string, string>>;
  readonly left_out?: number;
  /** The app is beyond the region's limits, so its rows lack their long values. */
  readonly shortened?: true;
  /** The rows have only the columns that the reader has named. */
  readonly short?: true;
  /** More than 0 while the agent has not caught up with its region, or with a worker that has a machine of the app. */
  readonly age_ms?: number;
  /** Set if `age_ms` is only that of these workers. */
  readonly late_workers?: readonly string[];
}

/** An app in all regions, as a router tells it. */
export interface FleetPart {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** The router's map is not whole, so the app may be in further regions. */
  readonly blind?: true;
  readonly names?: Spellings;
  /** As in a `RegionPart`. */
  readonly short?: true;
}

export type AnyPart = RegionPart | FleetPart;

/** Fields of an object that were set or dropped, and those that changed within. Keys are values here, since users choose some. */
export interface FieldsPatch {
  readonly set?: readonly (readonly [string, unknown])[];
  readonly drop?: readonly string[];
  readonly within?: readonly (readonly [string, FieldsPatch])[];
}

/** The change of a region's machines. `rows` lists all of them: new rows, and runs of the former list. */
export interface RegionPatch extends FieldsPatch {
  readonly rows?: readonly (InstanceRow | readonly [from: number, count: number])[];
}

/** `regions` lists all regions of a `FleetPart`. One that is new starts from nothing. */
export interface PartPatch extends RegionPatch {
  readonly regions?: readonly (readonly [region: string, patch?: RegionPatch])[];
}

/** One connection. It takes requests before it has opened. */
export interface Channel {
  send(request: LinkRequest): void;
  /** No event follows. */
  close(): void;
}

/** No event comes before `connect` has returned. */
export interface ChannelEvents<Part> {
  onReply(reply: WireReply<Part>): void;
  /** Some bytes of a reply have arrived. */
  onBytes(): void;
  onClosed(reason: string): void;
}

export type Connect<Part> = (api: string, events: ChannelEvents<Part>) => Channel;
