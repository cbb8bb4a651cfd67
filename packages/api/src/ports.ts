/** The functions that the HTTP API needs from its process. */
import type {
  DoubtfulRow,
  ErrorCode,
  FencedWrite,
  NodeId,
  Ownership,
  RowWrite,
  SqlValue,
  Write,
  WriteOutcome,
} from "@patina/base";
import type { Answer, Api, Body, GivenAnswer } from "@patina/contract";
import type { Member } from "@patina/membership";
import type { Lease } from "./access/lease.js";
import type { Actor, EventsPort } from "./events-port.js";

/** For whom SQL runs. */
export type Asker = Omit<Lease, "caller"> & Actor;

export interface QueryRows {
  readonly columns: readonly string[];
  /** NDJSON row lines. */
  readonly batches: AsyncGenerator<string, void, void>;
}

export type Params = readonly SqlValue[] | Readonly<Record<string, SqlValue>>;

export interface AgentPort {
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly nodeId: NodeId;
  readonly origin: string;
  readonly fleet: FleetPort;
  readonly events: EventsPort;
  /** With `asker`, a large deletion leaves an event. */
  write(write: Write, asker?: Asker): Promise<WriteOutcome>;
  /** One object by its key; undefined if absent. Throws `table-unknown` and `bad-request`. */
  object(table: string, key: Readonly<Record<string, SqlValue>>): ObjectState | undefined;
  query(sql: string, params: Params, deadlineMs: number | undefined, asker: Asker): Promise<QueryRows>;
  self(): Member;
  members(): readonly Member[];
  /** `bucketsOf` adds the buckets of one table. Throws `table-unknown`. */
  digest(bucketsOf?: string): DigestReport;
  /** The current tables, and the applied schema versions, latest first. */
  schema(): { readonly hash: string; readonly sql: string; readonly history: readonly SchemaVersion[] };
  /** The text of this agent's schema files, or why they cannot be read. `paths` is empty for the built-in schema. */
  schemaFiles(): { readonly paths: readonly string[]; readonly sql?: string; readonly error?: string };
  /** What another schema would change, with the write that applies it; without a write if nothing changes. */
  planSchema(sql: string, ignored: readonly string[]): PlannedSchema | Promise<PlannedSchema>;
  /** The write that erases hidden tables and columns. Throws `bad-request` for names that are not hidden. */
  planDrop(names: readonly string[]): RowWrite;
  /** The nodes that the cluster counts until they are evicted, each with its worker if it has named one. */
  enlisted(): readonly { readonly nodeId: NodeId; readonly worker: string | null }[];
  /** The write that evicts a node; undefined for an unknown node. */
  eviction(node: NodeId): RowWrite | undefined;
  readiness(): Readiness;
  /** Metrics in Prometheus' text format. */
  metrics(): Promise<string>;
}

/** What a command needs to know to reach the whole fleet from one agent. */
export interface FleetPort {
  readonly role: "regional" | "global";
  /** The APIs of the global agents that this agent publishes to; empty at a global agent. */
  readonly globalApis: () => readonly string[];
  /** Whether this worker has `global.standalone`, and knows of no router. */
  readonly isStandalone?: (() => boolean) | undefined;
  /** Undefined without a checkpoint store. */
  readonly store?: CheckpointStorePort | undefined;
}

export interface CheckpointStorePort {
  readonly location: { readonly store: string };
  /** The ids in the store's key file. */
  keyIds(): Promise<readonly string[]>;
  stepMove(step: Body<Api["stepStoreMove"]>): Promise<GivenAnswer<Api["stepStoreMove"]>>;
}

export interface ObjectState {
  readonly values: Readonly<Record<string, SqlValue>>;
  readonly tag: string | undefined;
  readonly app?: string | undefined;
}

export interface SchemaVersion {
  readonly version: number;
  readonly sql: string;
  readonly author: NodeId;
  readonly dropped: readonly string[];
}

export interface SchemaPlan {
  readonly adds: readonly string[];
  readonly removes: readonly string[];
}

export type DigestReport = Omit<Answer<Api["getDigest"]>, "cluster" | "node">;

/** A change that could not be applied here. */
export interface QuarantinedEntry {
  readonly origin: string;
  readonly version: number;
  readonly hlc: bigint;
  readonly reason: string;
  readonly tables: readonly string[];
  readonly bytes: number;
}

/** Damage in this agent's copy, and its repair. */
export interface IntegrityPort {
  quarantined(
    after: { readonly origin: string; readonly version: number } | undefined,
    limit: number,
  ): readonly QuarantinedEntry[];
  /** Retries all of them. Throws `store-busy` and `store-failed`. */
  retryQuarantined(): Promise<{ readonly applied: number; readonly remaining: number }>;
  /** Deletes one for good; false if it does not exist. Throws likewise. */
  discardQuarantined(change: { readonly origin: string; readonly version: number }): boolean;
  /** Recomputes every bucket from its rows. Throws `too-many` while this is already running. */
  scrub(): Promise<readonly ScrubFinding[]>;
  /** This agent's rows of one bucket, for a peer's repair. */
  bucket(table: string, bucket: number): Promise<BucketDocument>;
  /** Repairs a bucket with a peer's rows. Throws `region-unreachable` when no other agent could help. */
  repair(table: string, bucket: number): Promise<RepairReport>;
}

export type BucketDocument = Answer<Api["getBucket"]>;
export type RepairReport = Answer<Api["repairBucket"]>;
type ScrubFinding = Answer<Api["scrub"]>["findings"][number];

export interface Readiness {
  readonly ready: boolean;
  /** The reasons against it. */
  readonly reasons: readonly string[];
  /** Writes are accepted, but since the start no peer has confirmed that this agent's data is current. */
  readonly unconfirmed?: true;
  /** Faults of the setup that do not make the data stale, and that an operator has to correct. */
  readonly warnings?: readonly string[];
  /** Those of the warnings that make `patina status` fail. */
  readonly problems?: readonly string[];
  /** The warnings with their names and remedies. */
  readonly findings?: Answer<Api["getReadiness"]>["findings"];
  /** The release that this agent runs. */
  readonly version?: string;
  /** When this agent's certificate has ended, in ISO 8601. */
  readonly certificate_ended?: string;
  /** Set if an operator has to act: a stable error code and the remedy. */
  readonly code?: ErrorCode;
  readonly hint?: string;
}

export interface LiveQuery {
  readonly id: string;
  readonly hash: string;
  /** NDJSON event lines until the client leaves or the query ends. */
  readonly lines: AsyncGenerator<string, void, void>;
}

export interface LiveQueriesPort {
  /** Opens a live query, or joins one with the same text and parameters. */
  open(sql: string, params: Params, options: AttachOptions, signal?: AbortSignal): Promise<LiveQuery>;
  /** Throws `subscription-unknown` if the query, or its changes since `from`, no longer exist. */
  attach(id: string, options: AttachOptions): Promise<LiveQuery>;
}

export interface AttachOptions {
  /** Resume after this change id instead of sending all rows. */
  readonly from: number | undefined;
  /** Send changes only. */
  readonly skipRows: boolean;
  /** Start over with a `reset` line if the changes after `from` are gone. */
  readonly mayReset: boolean;
  /** Rows of a sorted query carry their rank. */
  readonly isRanked: boolean;
  /** A line marks each place at which the rows are the query's result at one commit. */
  readonly isMarked: boolean;
  /** Names the caller. */
  readonly share: string;
  readonly mayReadSecrets: boolean;
}

export interface GenerationsPort {
  /**
   * The newest generation in the object store. If the agent belongs to an older one, its process ends, and its next start
   * restores that generation's checkpoint.
   */
  check(): Promise<number>;
  /** Like `check`, but the agent goes on. */
  pending(): Promise<Answer<Api["getPendingRestore"]>["pending"]>;
}

export interface CheckpointsPort {
  /** Writes a small object that no copy of the store has yet, and returns its key. */
  probe(): Promise<string>;
  create(): Promise<GivenAnswer<Api["createCheckpoint"]>>;
  list(): Promise<GivenAnswer<Api["listCheckpoints"]>["checkpoints"]>;
  show(id: string): Promise<GivenAnswer<Api["getCheckpoint"]>>;
  verify(id: string, withData: boolean): Promise<GivenAnswer<Api["verifyCheckpoint"]>>;
  /**
   * Restores the checkpoint into a temporary directory, compares it with its digest and this agent's rows, and records the
   * result.
   */
  drill(id: string): Promise<Answer<Api["drillCheckpoint"]>>;
  /** What the members know about checkpoints, without a request to the object store. */
  notes(): readonly { readonly level: string; readonly manifest: string; readonly atMs: number }[];
  /** For how long changes have waited for a checkpoint. */
  waitingMs(): number;
  /** By table, the number of this agent's rows that the checkpoint lacks or has in another state. */
  beyond(id: string): Promise<Readonly<Record<string, number>>>;
}

/** Ownership of rows in tables with an owner column. */
export interface OwnersPort {
  /** The worker that this agent writes for. */
  readonly worker: string;
  /** A row's owner, and the epoch since which it owns the row; undefined if the row does not exist. */
  ownership(table: string, key: readonly SqlValue[]): Ownership | undefined;
  /** Rows that two workers claim, and this agent's writes that lost to another owner, oldest first. */
  conflicts(): { readonly doubtful: readonly DoubtfulRow[]; readonly fenced: readonly FencedWrite[] };
}

interface PlannedSchema {
  readonly plan: SchemaPlan;
  readonly version: number;
  readonly write: RowWrite | undefined;
}
