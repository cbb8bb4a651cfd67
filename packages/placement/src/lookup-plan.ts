/**
 * The inputs and the result of planning a router's lookup of one app. `planResolve` takes the client's `ResolveOptions`
 * and the router's knowledge (`RouterView`), and returns a `Plan`: which regions to ask, and how to judge their
 * responses.
 *
 * The router's map (`fib`) is its in-memory copy of the global index. It has a "route" for each region that runs the
 * app. A "probe" is a request to a region without a route, made because the map may be out of date.
 */
import type { Contact, EndpointRules } from "@patina/endpoints";
import type { Fib, PlacementClass } from "./fib.js";
import type { Grade, RegionState } from "./grade.js";
import type { Near } from "./near.js";

export interface ResolveOptions {
  /** Prefers the regions nearest to this region or place. */
  readonly near?: Near;
  /** Only these regions. Others that have the app are named in `missing`, so the app never seems absent. */
  readonly regions?: readonly string[];
  /** Rejects older data from regions and the index, and allows cached responses up to this age. */
  readonly maxAgeMs?: number;
  /** Accepts only responses that regions give now, and nothing from a cache or the index. */
  readonly requireLive?: boolean;
  /** A write that the response must include. Every region is asked, because the index may not list the app yet. */
  readonly wait?: Token;
}

/** A write's origin and version, as returned to its writer. */
export interface Token {
  readonly origin: string;
  readonly version: number;
}

export interface RouterView {
  readonly fib: Fib;
  readonly regions: ReadonlyMap<string, RegionState>;
  /** True after the first synchronization with the global tier. Before that, an empty map means nothing. */
  readonly complete: boolean;
  /** The regions that may publish. If one has never sent a heartbeat, it counts as missing. */
  readonly expected?: readonly string[];
  /** Round trips measured by this router. */
  readonly rttMs?: (region: string) => number | undefined;
  /** Whether the region is unreachable (`lost`), or only just back (`returning`). Undefined if it is live. */
  readonly contactOf?: (region: string) => Contact | undefined;
  /** True for a live region in which fewer than half of the agents are left. */
  readonly isMinority?: (region: string) => boolean;
  /** True for a region whose entries in the index may be outdated, whatever its heartbeats say. */
  readonly isIndexUnreliable?: (region: string) => boolean;
  /**
   * Regions that respond to this router, although its stale index lacks their heartbeats. Any app may have started
   * there.
   */
  readonly unheard?: readonly string[];
}

/** A planned request to one region, with what the router already knows about that region. */
export interface Ask {
  readonly region: string;
  /** The URLs of the region's agents. If there are none, the region is not asked. */
  readonly apis: readonly string[];
  /** How current the index is for this region: `fresh`, `stale` or `expired`. Only a response can be `live`. */
  readonly grade: Exclude<Grade, "live">;
  readonly ageMs: number;
  /** `serving` if the index says that the app has a started machine there, or `standby`. Undefined without a route. */
  readonly class: PlacementClass | undefined;
  /** A response from an older generation is ignored, because a restore has replaced that data. */
  readonly generation: number;
  readonly reason: "index" | "probe";
  readonly contact?: Contact | undefined;
  readonly isMinority?: boolean;
  /** For a region that is lost or on standby, the regions that rank before it although they are farther away. */
  readonly nearerThan?: readonly string[];
}

/** A region that may have the app, but whose machines the result lacks. */
export interface Missing {
  readonly region: string;
  readonly reason: string;
}

export interface Plan {
  readonly app: string;
  /** The only regions that the caller asks for. */
  readonly regions: readonly string[] | undefined;
  /** In order of preference. */
  readonly asks: readonly Ask[];
  /** These regions are asked only if none of `asks` has a healthy machine. */
  readonly fallback: readonly Ask[];
  /**
   * Further regions that may have the app, but cannot be asked. They count as missing whenever the fallback is needed.
   */
  readonly unverified: readonly Missing[];
  /** Regions of the index that are not asked, with the reason. */
  readonly unasked: readonly { readonly ask: Ask; readonly note: string }[];
  /** Regions that are already known to be missing. */
  readonly missing: readonly Missing[];
  /** True if all other regions are known not to have the app. */
  readonly complete: boolean;
  readonly requireLive: boolean;
  readonly maxAgeMs: number;
  /** How old a cached response may be. 0 bypasses the cache, and is the default unless the caller sets `maxAgeMs`. */
  readonly keptMaxMs: number;
  readonly wait: Token | undefined;
  readonly instancesMax: number;
  readonly endpointRules: EndpointRules;
  /** When the plan was made, by the monotonic clock. Its ages are as of this time. */
  readonly plannedMs: number;
}
