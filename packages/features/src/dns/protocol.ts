/**
 * Defines the messages between the agent's main thread and its DNS thread. The main thread decides what each name
 * resolves to (its "meaning"). The DNS thread caches the meanings, answers queries from them, and sends a question when
 * a name is missing or outdated.
 */
import type { MessagePort } from "node:worker_threads";
import type { ErrorCode } from "@patina/base";
import type { Endpoint, EndpointRules } from "@patina/endpoints";
import type { LookupTurn } from "../host-names.ts";
import type { CallerList } from "./caller-filter.ts";
import type { Weighted } from "./weights.ts";
import type { Bytes, Query } from "./wire.ts";

/**
 * The main thread counts as stalled after this long without a heartbeat. A disk snapshot causes a shorter pause than
 * this limit. During a longer pause, a resolver is better served by its second DNS server.
 */
export const STALLED_AFTER_MS = 8000;

/** Replaces `STALLED_AFTER_MS` during a switch to restored data, in which no agent sends heartbeats. */
export const SWITCH_MS_MAX = 60_000;

export interface DnsConfig {
  /** The server's domain, in lower case and without a trailing dot. */
  readonly domain: string;
  /** How long resolvers may cache an answer. */
  readonly ttlSeconds: number;
  /** The TTL for names under `consul`. It defaults to 0 as in Consul, whose users move tags such as `primary`. */
  readonly consulTtlSeconds?: number | undefined;
  /**
   * Whether names that only Consul can resolve get SERVFAIL, so that resolvers try their next server. The drawback is
   * that musl stops going through its search list after SERVFAIL.
   */
  readonly defersToConsul?: boolean;
  /** The rules that decide which machines are endpoints. */
  readonly rules: EndpointRules;
  /** The most records in one response. */
  readonly recordsMax: number;
}

/**
 * A name's labels in front of each domain, as spelt in the query. A field is undefined if the name is outside that
 * domain. If the agent's own domain is `internal`, `web.iad.internal` gives
 * `{ own: ["web", "iad"], consul: undefined }`.
 */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

export interface NameQuestion extends Pick<Query, "name" | "lowerName"> {
  readonly labels: Labels;
}

export interface RegionTargets {
  readonly machines: readonly (Pick<Endpoint, "host" | "port"> & Weighted)[];
  /**
   * The region's capacity slots, which are its relative share of the traffic. If unset, the regions do not split the
   * traffic, and a region's position in the list becomes the priority of its SRV records.
   */
  readonly seats?: number;
}

/** A name's machines, grouped by region with the nearest first. */
export type Places = readonly RegionTargets[];

/**
 * A name is `unknown` if a region that might have the app is unreachable, and `unsupported` if only Consul could
 * resolve it.
 */
export type SentMeaning =
  | { readonly kind: "exists"; readonly app: string; readonly places: Places; readonly isConsulName: boolean }
  | { readonly kind: "absent" | "unknown" | "unsupported"; readonly reason?: string };

export interface NameState {
  /** A `SentMeaning` as JSON. It is left out if it has not changed. */
  readonly meaning?: string | undefined;
  /** If false, the name's app has changed since, and the next query has to ask the main thread. */
  readonly isCurrent: boolean;
}

export type ToDnsThread =
  | {
      readonly kind: "names";
      /** Updates to the cache, by cache key. Null evicts the name. */
      readonly states: ReadonlyMap<Bytes, NameState | null>;
      /** Responses to questions: each name with its cache key, or with null if it could not be resolved. */
      readonly answers: readonly (readonly [name: Bytes, key: Bytes | null])[];
    }
  /** Sent every second. If the heartbeats stop, the cache may be outdated, so the DNS thread stops serving it. */
  | { readonly kind: "heartbeat"; readonly isOutdated?: boolean }
  /** The agent is stopping, and another will follow in this process. The cache is the best that there is until then. */
  | { readonly kind: "switching" }
  /** The result of a host name lookup. `addresses` is undefined if the lookup failed. */
  | { readonly kind: "addresses"; readonly id: number; readonly addresses: readonly string[] | undefined };

export type ToMainThread =
  | { readonly kind: "question"; readonly question: NameQuestion }
  /** Clients are still querying these names, so they should stay cached. */
  | { readonly kind: "in-use"; readonly keys: readonly Bytes[] }
  /** A heartbeat is overdue. If the whole process was merely paused, the main thread can send one at once. */
  | { readonly kind: "heartbeat-wanted" }
  /** Resolves the host of a machine that was registered with a name instead of an IP. The reply is `addresses`. */
  | { readonly kind: "lookup"; readonly id: number; readonly host: string; readonly turn: LookupTurn };

/** The data with which the DNS thread is started. */
export interface DnsThreadData {
  readonly address: string;
  readonly config: DnsConfig;
  readonly port: MessagePort;
  /** Each later list is posted to the thread itself, because the port's messages belong to one agent at a time. */
  readonly callers: CallerList;
  /** One cell of shared memory that is 1 while DNS is switched off, so that switching needs no message. */
  readonly isOff: Int32Array;
  /**
   * One cell of shared memory that counts machines left out of responses, so that a metrics scrape needs no message.
   */
  readonly leftOut: BigUint64Array;
}

/** The DNS thread's reports of its startup result, of later internal errors, and of refused callers. */
export type DnsThreadEvent =
  | { readonly kind: "listening" }
  | {
      readonly kind: "cannot-listen";
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
    }
  | { readonly kind: "fault"; readonly message: string }
  | { readonly kind: "refused"; readonly addresses: readonly string[] };

/**
 * Returns the cache key for a name whose case matters. Other names use their lower-case form as the key. The two cannot
 * collide, because no encoded name begins with the byte 0xff.
 */
export function caseSensitiveKey(name: Bytes): Bytes {
  return `\xff${name}`;
}
