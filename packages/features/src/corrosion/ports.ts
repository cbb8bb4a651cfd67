/** What the listener needs from its agent, and its limits. */
import type { ApiRequest, Asker, Lease } from "@patina/api";
import type { Holdings, NodeId, OriginId, Statement, WriteOutcome } from "@patina/base";

export interface CorrosionLimits {
  /** Callers share these. A caller that has its share gets status 429. */
  readonly connectionsMax: number;
  /** Requests at a time on one HTTP/2 connection. Its client holds back further ones. */
  readonly streamsMax: number;
  /** A larger body gets status 413. */
  readonly bodyBytesMax: number;
  /** Bodies of all requests that are still arriving. A request beyond that gets status 503. */
  readonly arrivingBytesMax: number;
  /** A request that has not arrived by then is cut off, and a connection without requests is closed. */
  readonly silentMs: number;
  /** The deadline of a query without `timeout`, and with `timeout=0` or a greater one. The write-ahead log grows while it runs. */
  readonly queryMs: number;
  readonly queryMaxMs: number;
  /** Clients of `/v1/updates`. Further ones get status 503. */
  readonly updateClientsMax: number;
  /** What may wait for one of them. Beyond that its stream ends with an error. */
  readonly updateBytesMax: number;
  readonly keepAliveMs: number;
  /** A larger command on the admin socket gets an error, and ends its connection. */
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

/** What decides whether a request is let in. */
export type Caller = Omit<ApiRequest, "certificate" | "anonymous">;

export type Lines = AsyncGenerator<string, void, void>;

export interface Health {
  /** Why the agent's data may be stale; empty if it is current. */
  readonly problems: readonly string[];
  /** Seconds from a write at another agent until it was applied here. */
  readonly lagP99: number;
  /** Changes that have arrived and are not applied. */
  readonly unapplied: number;
}

export interface Peer {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly state: "alive" | "suspect" | "dead" | "left";
  readonly incarnation: number;
  /** The time of its start, in Unix ms. */
  readonly boot: number;
}

export interface CorrosionAgent {
  readonly limits: CorrosionLimits;
  now(): { readonly wallMs: number; readonly monotonicMs: number };
  origin(): OriginId;
  /** False while the agent may lack any row. */
  hasCaughtUp(): boolean;
  /** Throws the refusal. */
  admit(caller: Caller, right: "read" | "write", route: string): Promise<Lease>;
  write(statements: readonly Statement[], asker: Asker): Promise<WriteOutcome>;
  /** Runs a query with `corrosionDialect`. */
  query(
    statement: Statement,
    deadlineMs: number,
    asker: Asker,
  ): Promise<{ columns: readonly string[]; batches: Lines }>;
  /** Follows a query, or the one with this id. */
  subscribe(
    query: Statement | string,
    options: {
      readonly from: number | undefined;
      readonly skipRows: boolean;
      readonly mayReadSecrets: boolean;
      readonly share: string;
    },
    signal: AbortSignal,
  ): Promise<{ id: string; hash: string; lines: Lines }>;
  subscriptions(): Promise<readonly { id: string; hash: string; sql: string; msPerSecond: number }[]>;
  tables(): readonly string[];
  holdings(): Holdings;
  health(): Health;
  /** The other members. */
  peers(): readonly Peer[];
  roundTripsMs(): Promise<ReadonlyMap<NodeId, number>>;
  /** Applies the schema files to the cluster, and returns what that has added. */
  reloadSchema(): Promise<readonly string[]>;
}
