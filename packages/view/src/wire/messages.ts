/**
 * Defines the messages with which one agent subscribes to apps at another. A router, which indexes the apps of all
 * regions, subscribes at a region's worker, and a worker subscribes at a router. Each message is one line of JSON. For
 * example, with `>` for what the subscriber sends:
 *
 *   > {"follow":"shop"}
 *   < {"app":"shop","part":{…},"base":true}    the app's state (a "part"), to be kept as the base for patches
 *   < {"app":"shop","patch":{…}}               a change to that state
 *   > {"ask":7}                                a ping
 *   < {"answered":7,"lag_ms":0,…}              the sender's status: no change is waiting to be sent
 *
 * Rows are sent either whole, or as "short records" with only the columns that endpoints need.
 * `ops/guide/inside/answers.md#the-link` describes the exchange, and design decision 61 gives the reasons.
 */
import type { DownWorkers, Moves, Out } from "@patina/endpoints";
import type { InstanceRow, Location, Missing, PlacedRegion, PlacementClass, Spellings } from "@patina/placement";

// What the subscriber sends.

export type LinkRequest =
  /**
   * An optional first request, which names the columns of short records. It also lets the sender use patches, and split
   * long replies into pieces. Without it, every state is sent whole.
   */
  | { readonly columns: readonly string[] }
  /** Send this app now, and after every change: as short records, or with `rows` as whole rows. */
  | { readonly follow: string; readonly rows?: boolean | undefined }
  /** Unsubscribes from this app. */
  | { readonly drop: string }
  /** Starts or stops a subscription to the whole rows of every app. */
  | { readonly all: boolean }
  /** From a worker: leave out this region, which it knows itself. */
  | { readonly without: string }
  /**
   * From a worker with a stale replica: send only this region, as a `RegionPart`, and only from an agent that is
   * current.
   */
  | { readonly only: string }
  /** Flow control: the sender puts `{"mark":3}` among its replies, and `{"got":3}` confirms that it has arrived. */
  | { readonly got: number }
  | Question;

/**
 * A numbered request for the agent's status. Before it answers, the agent sends every pending change of `apps`. If it
 * cannot do so for an app, the answer lists that app as `owed`.
 */
export interface Question {
  readonly ask: number;
  readonly apps?: readonly string[] | undefined;
  /** A write to wait for, at most for `wait_ms`: its writer and sequence number, as `ORIGIN:VERSION`. */
  readonly wait?: string | undefined;
  readonly wait_ms?: number | undefined;
  /** The subscriber has switched from another agent, and wants to know which apps to request first. */
  readonly recent?: boolean | undefined;
}

// What the sender replies. `Part` is an app's state: a `RegionPart` for one region, or a `FleetPart` for all of them.

/** A reply as it is transmitted: either a complete `LinkReply`, or one of four messages that the transport handles. */
export type WireReply<Part> =
  | LinkReply<Part>
  /** What has changed since the app's last state on this connection. */
  | { readonly app: string; readonly patch: PartPatch }
  /**
   * A slice of a long reply's text. `piece` is the app's name. Only the last slice has `end`:
   * - "state": the joined text is the app's current state.
   * - "base": the app has changed during the transfer, so the joined text serves only as the base for the next patch.
   */
  | { readonly piece: string; readonly text: string; readonly end?: "state" | "base" }
  /** No further patch or piece of this app follows. */
  | { readonly forget: string }
  /** Requests an acknowledgement (`got`), from which the sender learns how much data is in flight. */
  | { readonly mark: number };

/** What a subscriber has once it has joined the pieces and applied the patches. */
export type LinkReply<Part> =
  | AppReply<Part>
  /** After `all`: every app has been sent once. */
  | { readonly whole: true }
  | Answer<Part>;

/** Either the app's whole state, or the reason why the agent cannot send it. */
export interface AppReply<Part> {
  readonly app: string;
  readonly part?: Part;
  readonly failure?: string;
  /** The subscriber must keep this state, because patches to it may follow. */
  readonly base?: true;
}

/** The sender's health, which is part of every answer. */
export interface AgentStatus extends WorkerStatus, RouterStatus {
  /** Increases when the region is restored from a backup, so that older data can be rejected. Routers send 0. */
  readonly generation: number;
  /** The agent has not caught up with its cluster. */
  readonly behind?: true;
  /**
   * The number of regions from which the sender is cut off. A worker sends 1 if it reaches less than half of its own
   * region. A router counts the regions in which it reaches no up-to-date agent, and those whose heartbeats are missing
   * because its own index is stale.
   */
  readonly unreached?: number;
  /** The age of the oldest change that the agent has not sent yet, apart from those of `late` apps. */
  readonly lag_ms: number;
  /**
   * Apps whose changes take longer, each with its own lag, so that a large app does not increase the age of the others.
   */
  readonly late?: readonly (readonly [app: string, lagMs: number])[];
  /**
   * The workers that were most recently drained or removed. An empty name stands for the whole region. The list is
   * sent whenever it changes, and routers pass it on to workers with stale replicas. Such a worker could not otherwise
   * learn of its own removal, because a removed worker no longer appears in any app's state.
   */
  readonly excluded?: readonly string[] | undefined;
}

/** The status fields that describe a worker's replica of its region. */
interface WorkerStatus {
  /** The worker reaches under half of its region, but still knows which hosts are up, because the routers tell it. */
  readonly witnessed?: true;
  /** Set if the worker's whole replica may lack recent changes. It has all changes that are older than this. */
  readonly stale_ms?: number;
  /** Some member of the region lags. If it is the one that reports to the routers, their index may be outdated. */
  readonly uneven?: true;
}

/** The status fields that only routers send. */
interface RouterStatus {
  /** Regions whose lag exceeds `lag_ms`, and by how much, so that one slow region does not make all look old. */
  readonly slow?: readonly (readonly [region: string, byMs: number])[];
  /** The router is relaying one region, as `{"only":"iad"}` requests. The rest of the status is about that region. */
  readonly relays?: true;
  /** The known regions, which are sent whenever they change. */
  readonly regions?: readonly KnownPlace[];
}

/** The reply to a `Question`. */
export interface Answer<Part> extends AgentStatus {
  /** The number (`ask`) of the question that this answers. */
  readonly answered: number;
  /** The states of the requested apps to which this connection does not subscribe. */
  readonly apps?: readonly AppReply<Part>[];
  /** The apps of the question that are too large for an answer, or whose latest state is still on its way. */
  readonly owed?: readonly string[];
  /** The apps that have changed in the last seconds, if the question asked for them. */
  readonly recent?: readonly string[];
  /** For a question with `wait`: whether that write belongs to this region, so that the agent could wait for it. */
  readonly waited?: boolean;
  readonly failure?: string;
}

export interface KnownPlace {
  readonly region: string;
  readonly location?: Location;
}

// An app's state, and patches to it.

/** An app's state in one region, as an agent of that region sends it. */
export interface RegionPart {
  readonly generation: number;
  /** Whether the app is serving or on standby. Null if the region does not have the app. */
  readonly class: PlacementClass | null;
  readonly machines: readonly InstanceRow[];
  /** The machines' workers that are down. */
  readonly hosts?: DownWorkers;
  /** The machines that are moving to or from another region, so that a subscriber lists each only once. */
  readonly moves?: Moves;
  /** Other reasons to avoid machines, such as a drain or an expired lease. */
  readonly out?: Out;
  /**
   * The address that each worker's agent advertises, if one of its machines has a different address. Sent only with
   * whole rows.
   */
  readonly nodes?: Readonly<Record<string, string>>;
  /** The number of machines omitted because the app is too large. */
  readonly left_out?: number;
  /** The app is beyond the region's limits, so its rows lack their long values. */
  readonly shortened?: true;
  /** The rows are short records. Unlike `shortened`, this is what the subscriber has requested. */
  readonly short?: true;
  /** More than 0 while the agent has not caught up with its region, or with a worker that has a machine of the app. */
  readonly age_ms?: number;
  /** Set if `age_ms` applies only to the machines of these workers. */
  readonly late_workers?: readonly string[];
}

/** An app's state in all regions, as a router sends it. */
export interface FleetPart {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** The router's map is incomplete, so the app may run in further regions. */
  readonly blind?: true;
  /** Other spellings of the app's name, for case-insensitive lookups. */
  readonly names?: Spellings;
  /** As in a `RegionPart`. */
  readonly short?: true;
}

export type AnyPart = RegionPart | FleetPart;

/**
 * The fields of an object that were set, dropped, or changed internally. They are listed as pairs rather than as an
 * object, because users choose some of the keys.
 */
export interface FieldsPatch {
  readonly set?: readonly (readonly [string, unknown])[];
  readonly drop?: readonly string[];
  readonly within?: readonly (readonly [string, FieldsPatch])[];
}

/**
 * A change to a region's state. `rows` describes the whole new list, as new rows and as ranges to copy from the old
 * list. For example, `[[0, 5], { id: "web-6", … }]` keeps the first five rows, and appends one.
 */
export interface RegionPatch extends FieldsPatch {
  readonly rows?: readonly (InstanceRow | readonly [from: number, count: number])[];
}

/** `regions` lists all regions of a `FleetPart`. A new region's patch applies to an empty object. */
export interface PartPatch extends RegionPatch {
  readonly regions?: readonly (readonly [region: string, patch?: RegionPatch])[];
}

// The subscriber's interface to the transport.

/** One connection. It accepts requests even before it has opened. */
export interface Channel {
  send(request: LinkRequest): void;
  /** Closes the connection, after which no more events are delivered. */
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
