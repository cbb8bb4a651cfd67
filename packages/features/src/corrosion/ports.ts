/**
 * Declares `CorrosionAgent`, the interface through which the Corrosion-compatible HTTP API and admin socket use the
 * agent. `listeners.ts` implements it. This file also defines the listeners' resource limits and their defaults.
 * Corrosion is Fly.io's replicated SQLite service. Patina imitates its API so that its clients keep working.
 */
import type { ApiRequest, CatchingUp, Requester, AdmittedRequest } from "@patina/api";
import {
  type Holdings,
  type MemberState,
  type NodeId,
  type OriginId,
  type Statement,
  type WriteOutcome,
} from "@patina/base";

export interface CorrosionLimits {
  /** The most open connections. They are divided between callers, and a caller over its share gets status 429. */
  readonly connectionsMax: number;
  /** The most concurrent requests on one HTTP/2 connection. The client holds back further requests. */
  readonly streamsMax: number;
  /** A larger body gets status 413. */
  readonly bodyBytesMax: number;
  /** The total size of all request bodies that are still being received. A request beyond it gets status 503. */
  readonly arrivingBytesMax: number;
  /** The time within which a request must arrive completely, and after which an idle connection is closed. */
  readonly silentMs: number;
  /** The deadline of a query that has no `timeout` parameter. */
  readonly queryMs: number;
  /** The longest deadline, which also applies to `timeout=0`. The write-ahead log keeps growing while a query runs. */
  readonly queryMaxMs: number;
  /** The most concurrent clients of `/v1/updates`. Further clients get status 503. */
  readonly updateClientsMax: number;
  /** The most unsent bytes for one client of `/v1/updates`. Beyond that, its stream ends with an error. */
  readonly updateBytesMax: number;
  /** How often an update stream sends a space to keep its connection open. */
  readonly keepAliveMs: number;
  /** A larger command on the admin socket gets an error, and its connection is closed. */
  readonly commandBytesMax: number;
}

export const defaultCorrosionLimits: CorrosionLimits = {
  connectionsMax: 8192,
  streamsMax: 4096,
  bodyBytesMax: 8 << 20,
  arrivingBytesMax: 128 << 20,
  silentMs: 120_000,
  queryMs: 60_000,
  queryMaxMs: 3_600_000,
  updateClientsMax: 1024,
  updateBytesMax: 4 << 20,
  keepAliveMs: 15_000,
  commandBytesMax: 1 << 20,
};

/** The details of a request that are needed to authenticate it. */
export type Caller = Omit<ApiRequest, "certificate" | "anonymous">;

export type Lines = AsyncGenerator<string, void, void>;

export interface Health {
  /** Why the agent's data may be stale; empty if it is current. */
  readonly problems: readonly string[];
  /** The 99th percentile of the seconds between a write on another agent and its application here. */
  readonly lagP99: number;
  /** The number of changes that have been received but not applied. */
  readonly unapplied: number;
}

export interface Peer {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly state: MemberState;
  readonly incarnation: number;
  /** When the peer started, in Unix ms. */
  readonly boot: number;
}

export interface CorrosionAgent {
  readonly limits: CorrosionLimits;
  now(): { readonly wallMs: number; readonly monotonicMs: number };
  /** The id under which this agent's own writes are replicated. */
  origin(): OriginId;
  readonly catchingUp: CatchingUp;
  /** Authenticates a request, and throws if the caller lacks the permission. */
  admit(caller: Caller, right: "read" | "write", route: string): Promise<AdmittedRequest>;
  write(statements: readonly Statement[], asker: Requester): Promise<WriteOutcome>;
  /** Runs a query with `corrosionDialect`. */
  query(
    statement: Statement,
    deadlineMs: number,
    asker: Requester,
  ): Promise<{ columns: readonly string[]; batches: Lines }>;
  /** Subscribes to a query. If `query` is a string, it is the id of an existing subscription to resume. */
  subscribe(
    query: Statement | string,
    options: {
      /** The id of the change after which to resume. */
      readonly from: number | undefined;
      /** Omits the initial result, and sends only changes. */
      readonly skipRows: boolean;
      readonly mayReadSecrets: boolean;
      /** Identifies the caller for the per-caller limits. */
      readonly share: string;
    },
    signal: AbortSignal,
  ): Promise<{ id: string; hash: string; lines: Lines }>;
  /** `msPerSecond` is a subscription's cost, in milliseconds of work per second. */
  subscriptions(): Promise<readonly { id: string; hash: string; sql: string; msPerSecond: number }[]>;
  tables(): readonly string[];
  /** Each writing agent numbers its transactions. Returns, for each writer, the numbers that this replica has. */
  holdings(): Holdings;
  health(): Health;
  /** The other members. */
  peers(): readonly Peer[];
  roundTripsMs(): Promise<ReadonlyMap<NodeId, number>>;
  /** Applies the schema files to the cluster, and returns what that has added. */
  reloadSchema(): Promise<readonly string[]>;
}
