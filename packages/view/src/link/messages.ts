/**
 * The messages of a link: from a router to an agent of a region, and from a worker to a router. Each is one line of JSON.
 * `ops/decisions/0046-one-link-and-one-view.md` describes their order.
 */
import type { DownWorkers, Moves, Out } from "@patina/endpoints";
import type { InstanceRow, Location, Missing, PlacedRegion, PlacementClass, Spellings } from "@patina/placement";

export type LinkRequest =
  /** Send this app now, and after every change. */
  | { readonly follow: string }
  | { readonly drop: string }
  /** Follow every app, or stop that. */
  | { readonly all: boolean }
  /** From a worker: leave out this region, which it knows itself. */
  | { readonly without: string }
  | Question;

/** Its answer proves that every earlier change of `apps` has been sent. */
export interface Question {
  readonly ask: number;
  readonly apps?: readonly string[] | undefined;
  /** `ORIGIN:VERSION` of a write that the agent waits for, at most for `wait_ms`. */
  readonly wait?: string | undefined;
  readonly wait_ms?: number | undefined;
  /** The reader still has apps from another agent, and wants to know which to request first. */
  readonly recent?: boolean | undefined;
}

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
}

export interface AgentStatus {
  readonly generation: number;
  /** The agent has not caught up with its cluster. */
  readonly behind?: true;
  /** From a router, the regions that it cannot reach. From a worker, 1 if it hears less than half of its region. */
  readonly unreached?: number;
  /** How old the oldest change is that it has not sent yet. */
  readonly lag_ms: number;
  /** From a router, whenever they have changed. */
  readonly regions?: readonly KnownPlace[];
}

export interface Answer<Part> extends AgentStatus {
  readonly answered: number;
  /** The apps of the question that this connection does not follow. */
  readonly apps?: readonly AppReply<Part>[];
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
  readonly left_out?: number;
  /** More than 0 while the agent has not caught up with its region. */
  readonly age_ms?: number;
}

/** An app in all regions, as a router tells it. */
export interface FleetPart {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** The router's map is not whole, so the app may be in further regions. */
  readonly blind?: true;
  readonly names?: Spellings;
}

/** One connection. It takes requests before it has opened. */
export interface Channel {
  send(request: LinkRequest): void;
  /** No event follows. */
  close(): void;
}

/** No event comes before `connect` has returned. */
export interface ChannelEvents<Part> {
  onReply(reply: LinkReply<Part>): void;
  onClosed(reason: string): void;
}

export type Connect<Part> = (api: string, events: ChannelEvents<Part>) => Channel;
