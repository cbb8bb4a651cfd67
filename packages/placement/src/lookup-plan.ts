/**
 * The inputs and the result of `planResolve`, which turns the client's `ResolveOptions` and the router's knowledge
 * (`RouterView`) into a `Plan`.
 */
import type { Contact, EndpointRules } from "@patina/endpoints";
import type { Fib, PlacementClass } from "./fib.ts";
import type { Grade, RegionState } from "./grade.ts";
import type { Near } from "./near.ts";

export interface ResolveOptions {
  /** Prefers the regions nearest to this region or place. */
  readonly near?: Near;
  /** Limits the lookup to these regions. Other regions with the app count as missing, so the app never seems absent. */
  readonly regions?: readonly string[];
  /** The maximum age of any data in the result. Setting it also allows cached responses up to this age. */
  readonly maxAgeMs?: number;
  /** Accepts only responses that regions give now, and nothing from a cache or the index. */
  readonly requireLive?: boolean;
  /** A write that the response must include. Every region is asked, because the index may not list the app yet. */
  readonly wait?: Token;
}

/** A client's receipt for a write: the database that committed it (`origin`), and its sequence number there. */
export interface Token {
  readonly origin: string;
  readonly version: number;
}

export interface RouterView {
  readonly fib: Fib;
  readonly regions: ReadonlyMap<string, RegionState>;
  /** True after the first synchronization with the other routers. Until then, `fib` may lack any app. */
  readonly complete: boolean;
  /** True if `regions` has every region of the fleet, although the index may not be `complete`. */
  readonly hasAllRegions?: boolean;
  /** The regions that may publish to the index. An expected region that has never sent a heartbeat is missing. */
  readonly expected?: readonly string[];
  /** Round trips measured by this router. */
  readonly rttMs?: (region: string) => number | undefined;
  readonly contactOf?: (region: string) => Contact | undefined;
  /** True for a live region in which fewer than half of the agents are left. */
  readonly isMinority?: (region: string) => boolean;
  /** True for a region whose entries in the index may be outdated, whatever its heartbeats say. */
  readonly isIndexUnreliable?: (region: string) => boolean;
  /**
   * Regions that respond to this router, although their heartbeats no longer reach the router's index. Any app may have
   * started in these regions unnoticed.
   */
  readonly unheard?: readonly string[];
  /** The regions in which the router has found the app, although the index does not list it there. */
  readonly foundIn?: (app: string) => readonly string[];
}

/** A planned request to one region, with what the router already knows about that region. */
export interface PlannedRequest {
  readonly region: string;
  /** The URLs of the region's agents. If there are none, the region is not asked. */
  readonly apis: readonly string[];
  /** How current the index is for this region: `fresh`, `stale` or `expired`. Only a response can be `live`. */
  readonly grade: Exclude<Grade, "live">;
  /** The age of the index's data about this region. */
  readonly ageMs: number;
  /** Undefined without a route. */
  readonly class: PlacementClass | undefined;
  /** A response from a lower generation is obsolete. */
  readonly generation: number;
  /** Why the region is asked: the index lists the app there, or the app may have started there unnoticed. */
  readonly reason: "index" | "probe";
  readonly contact?: Contact | undefined;
  /** True if fewer than half of the region's agents are left. */
  readonly isMinority?: boolean;
  /**
   * The regions that rank before this region although they are farther away, because this region is lost or on standby.
   * If fra is lost, a client in fra gets the order iad, fra, and fra has `nearerThan: ["iad"]`.
   */
  readonly nearerThan?: readonly string[];
}

/** A region that may have the app, but whose machines the result lacks. */
export interface Missing {
  readonly region: string;
  readonly reason: string;
}

export interface Plan {
  readonly app: string;
  /** The regions to which the client has limited the lookup, if any. */
  readonly regions: readonly string[] | undefined;
  /** True if the routers' record declares the app local. */
  readonly isLocal?: boolean;

  // The regions to ask, in two rounds.

  /** The first round, in order of preference. */
  readonly asks: readonly PlannedRequest[];
  /** The second round, which takes place only if the first finds no healthy machine, or if the app is local. */
  readonly fallback: readonly PlannedRequest[];

  // The regions that are not asked, by how the result reports them.

  /**
   * Regions that belong in the second round, but have no known address or exceed the limit on probes. If that round
   * takes place, they are reported as missing.
   */
  readonly unverified: readonly Missing[];
  /** Regions that have a route, but cannot be asked (`note` says why). The result shows them without machines. */
  readonly unasked: readonly { readonly ask: PlannedRequest; readonly note: string }[];
  /** Regions that are reported as missing whatever the rounds find, such as a misspelt name in `regions`. */
  readonly missing: readonly Missing[];
  /** True if no region outside this plan can have the app. */
  readonly complete: boolean;

  // The client's `ResolveOptions` with their defaults, and the router's settings.

  readonly requireLive: boolean;
  /** Older data is rejected, whatever its source. Infinite if the client has set no `maxAgeMs`. */
  readonly maxAgeMs: number;
  /** A cached response up to this age is used instead of asking the region. 0 if the client has set no `maxAgeMs`. */
  readonly keptMaxMs: number;
  readonly wait: Token | undefined;
  readonly instancesMax: number;
  readonly endpointRules: EndpointRules;
  /** When the plan was made, by the monotonic clock. Each `PlannedRequest.ageMs` was measured at this time. */
  readonly plannedMs: number;
}
