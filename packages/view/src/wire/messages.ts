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
 * `ops/guide/inside/answers.md#the-link` describes the exchange.
 */
import type { DownWorkers, Moves, OutOfService } from "@patina/endpoints";
import type { InstanceRow, Location, Missing, PlacedRegion, PlacementClass, Spellings } from "@patina/placement";

// What the subscriber sends.

export type LinkRequest =
  /**
   * An optional first request, which names the columns of short records. This request also allows the sender to use
   * patches, and to split long replies into pieces. Otherwise the sender sends each state in one message.
   */
  | { readonly columns: readonly string[] }
  /** Subscribes to this app. The sender sends whole rows if `rows` is true, and otherwise short records. */
  | { readonly follow: string; readonly rows?: boolean | undefined }
  /** Unsubscribes from this app. */
  | { readonly drop: string }
  /** Starts or stops a subscription to the whole rows of every app. */
  | { readonly all: boolean }
  /** Asks a router to leave out this region, which the subscribing worker reads from its own replica. */
  | { readonly without: string }
  /**
   * Asks a router to relay only this region, as a `RegionPart` from an up-to-date agent. A worker sends this request
   * while its own replica is stale.
   */
  | { readonly only: string }
  /** Acknowledges a `mark`, for flow control: the subscriber responds to `{"mark":3}` with `{"got":3}`. */
  | { readonly got: number }
  | Question;

/**
 * A numbered request for the sender's status. Before answering, the sender sends every pending change of `apps`. If an
 * app's changes cannot be sent first, the answer lists that app as `owed`.
 */
export interface Question {
  readonly ask: number;
  readonly apps?: readonly string[] | undefined;
  /** A write that the sender should wait for, as `ORIGIN:VERSION` (its writer and sequence number). */
  readonly wait?: string | undefined;
  /** The timeout for `wait`. */
  readonly wait_ms?: number | undefined;
  /** Requests the names of recently changed apps. A subscriber that has switched senders fetches those apps first. */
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
   * - "state": the joined text is the state to serve. Any changes made during the transfer follow as a patch.
   * - "base": the text was already outdated when the transfer began, and serves only as the base for the next patch.
   */
  | { readonly piece: string; readonly text: string; readonly end?: "state" | "base" }
  /** No further patch or piece of this app follows. */
  | { readonly forget: string }
  /** Requests an acknowledgement (`got`), from which the sender learns how much data is in flight. */
  | { readonly mark: number };

/** What a subscriber has once it has joined the pieces and applied the patches. */
export type LinkReply<Part> =
  | AppReply<Part>
  /** Says that every app has been sent once since the request `all`. */
  | { readonly whole: true }
  | Answer<Part>;

/** Either the app's whole state, or the reason why the sender cannot supply it. */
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
  /** The sender has not caught up with its cluster. */
  readonly behind?: true;
  /**
   * The number of regions from which the sender is cut off.
   * - A worker sends 1 if it reaches less than half of its own region.
   * - A router counts a region if it reaches no up-to-date agent in the region, or if the router's index is stale and
   *   lacks the region's heartbeats.
   */
  readonly unreached?: number;
  /** The age of the oldest unsent change, not counting the apps in `late`. */
  readonly lag_ms: number;
  /** Apps whose lag exceeds `lag_ms`. They are listed apart, so that one large app does not make all apps look old. */
  readonly late?: readonly (readonly [app: string, lagMs: number])[];
  /**
   * The workers that were most recently drained or removed. An empty name stands for the whole region. The list is sent
   * whenever it changes.
   *
   * Routers pass the list on to workers with stale replicas. Such a worker has no other way to learn of its own
   * removal: its replica lacks the change, and no app's state mentions a removed worker.
   */
  readonly excluded?: readonly string[] | undefined;
}

/** The status fields that describe a worker's replica of its region. */
interface WorkerStatus {
  /** The worker reaches under half of its region, but still knows which hosts are up, because the routers tell it. */
  readonly witnessed?: true;
  /** Set if the worker's whole replica may lack changes. 5000 means that only the last 5 s can be missing. */
  readonly stale_ms?: number;
  /** Some agent of the region lags. If that agent publishes the region's apps, the routers' index may be outdated. */
  readonly uneven?: true;
  /** The worker cannot store changes, so its replica is about to become stale. */
  readonly unwritable?: true;
  /**
   * Sent only by 0.7.0, whose workers restart in turns and refuse writes meanwhile. The restored replica may lack
   * running services until their registrars can write again, so subscribers keep their lists of the old generation.
   */
  readonly settling?: true;
  /** The worker has confirmed with its peers that the fleet has no routers. */
  readonly whole_fleet?: true;
}

/** The status fields that only routers send. */
interface RouterStatus {
  /** Regions whose lag exceeds `lag_ms`, and by how much, so that one slow region does not make all look old. */
  readonly slow?: readonly (readonly [region: string, byMs: number])[];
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
  /** For a question with `wait`: true if the sender has waited, and false if the write belongs to another region. */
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
  readonly out?: OutOfService;
  /**
   * The address of each worker's agent, by worker. A worker is listed only if one of its machines has a different
   * address than the agent. Sent only with whole rows.
   */
  readonly nodes?: Readonly<Record<string, string>>;
  /** The number of machines omitted because the app is too large. */
  readonly left_out?: number;
  /** The sender has left out the rows' long values, because the app exceeds the region's size limits. */
  readonly shortened?: true;
  /** The rows are short records, as the subscriber has requested. This is unrelated to `shortened`. */
  readonly short?: true;
  /** How far out of date the state may be, if the sender lags behind its region or behind one of the app's workers. */
  readonly age_ms?: number;
  /** Set if `age_ms` applies only to the machines of these workers. */
  readonly late_workers?: readonly string[];
}

/** An app's state in all regions, as a router sends it. */
export interface FleetPart {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** The router's index is incomplete, so the app may run in further regions. */
  readonly blind?: true;
  /** Other spellings of the app's name, for case-insensitive lookups. */
  readonly names?: Spellings;
  /** The routers' record declares the app local. */
  readonly local?: true;
  /** The rows are short records. */
  readonly short?: true;
}

export type AnyPart = RegionPart | FleetPart;

/**
 * A change to an object: the fields to `set`, the fields to `drop`, and patches to nested objects (`within`). Fields
 * are listed as pairs rather than as an object, because users choose some of the keys.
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

/** A change to either kind of part. */
export interface PartPatch extends RegionPatch {
  /** For a `FleetPart`, all regions of the new state. A new region's patch applies to an empty object. */
  readonly regions?: readonly (readonly [region: string, patch?: RegionPatch])[];
}

// The subscriber's interface to the transport.

/** One connection. It accepts requests even before it has opened. */
export interface Channel {
  send(request: LinkRequest): void;
  /** Closes the connection, after which no more events are delivered. */
  close(): void;
}

/** The callbacks of one connection. None is called before `connect` has returned. */
export interface ChannelEvents<Part> {
  onReply(reply: WireReply<Part>): void;
  /** Some bytes of a reply have arrived. */
  onBytes(): void;
  onClosed(reason: string): void;
}

export type Connect<Part> = (api: string, events: ChannelEvents<Part>) => Channel;
