/**
 * The interfaces (_ports_) through which the routes of the HTTP API reach the rest of the agent: its data, members,
 * live queries and checkpoints. The daemon implements them. Routes depend only on these interfaces, so they never touch
 * the database directly, and can be tested without a running agent.
 *
 * Each agent has a SQLite replica of its cluster's data. A replicated transaction (a _change_) is identified by the id
 * of the database that wrote it (`origin`) and its sequence number there (`version`). A _digest_ is a hash of rows, by
 * which replicas are compared. A _checkpoint_ is a backup in an object store. A _worker_ is a host in a region, and a
 * _router_ is a global agent that indexes which regions run each app.
 */
import type {
  AppError,
  ContestedRow,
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
import type { AdmittedRequest } from "./access/lease.ts";
import type { Actor, EventsPort } from "./events-port.ts";

/** The caller on whose behalf SQL runs. It decides the limits that apply, and the name in the event log. */
export type Requester = Omit<AdmittedRequest, "caller"> & Actor;

export interface QueryRows {
  readonly columns: readonly string[];
  /** The result's rows, as batches of NDJSON lines. */
  readonly batches: AsyncGenerator<string, void, void>;
}

export type Params = readonly SqlValue[] | Readonly<Record<string, SqlValue>>;

export interface AgentPort {
  /** `generation` increases each time that an operator restores the cluster. */
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly nodeId: NodeId;
  /** The id under which this agent's database numbers its transactions. */
  readonly origin: string;
  readonly fleet: FleetPort;
  readonly events: EventsPort;
  /**
   * Commits one transaction for a caller, and records any claim, rewrite or large deletion under the caller's name. Pass
   * the same `asker` object for all transactions of one request, so that their deletions are added up.
   */
  write(write: Write, asker: Requester): Promise<WriteOutcome>;
  /**
   * Reads one row by its primary key, or returns undefined if there is none. Throws `table-unknown` or `bad-request`.
   */
  object(table: string, key: Readonly<Record<string, SqlValue>>): ObjectState | undefined;
  query(sql: string, params: Params, deadlineMs: number | undefined, asker: Requester): Promise<QueryRows>;
  self(): Member;
  members(): readonly Member[];
  /**
   * Returns the fingerprint of this replica's rows. `bucketsOf` adds the digests of one table's parts. Throws
   * `table-unknown`.
   */
  digest(bucketsOf?: string): DigestReport;
  /** The current tables, and the applied schema versions, latest first. */
  schema(): { readonly hash: string; readonly sql: string; readonly history: readonly SchemaVersion[] };
  /** The text of this agent's schema files, or why they cannot be read. `paths` is empty for the built-in schema. */
  schemaFiles(): { readonly paths: readonly string[]; readonly sql?: string; readonly error?: string };
  /**
   * Returns what a new schema would change, and the write that applies it. There is no write if nothing would change.
   */
  planSchema(sql: string, ignored: readonly string[]): PlannedSchema | Promise<PlannedSchema>;
  /**
   * Removing a table or column from the schema only hides it. This returns the write that erases its data, and throws
   * `bad-request` for a name that is not hidden.
   */
  planDrop(names: readonly string[]): RowWrite;
  /**
   * The roster: all nodes that have joined and have not been evicted, even if they are down, with their worker names.
   */
  enlisted(): readonly { readonly nodeId: NodeId; readonly worker: string | null }[];
  /** Returns the write that evicts a node, or undefined if the node is not on the roster. */
  planEviction(node: NodeId): RowWrite | undefined;
  readiness(): Readiness;
  /** Metrics in Prometheus' text format. */
  metrics(): Promise<string>;
}

/** What a command needs to know to reach the whole fleet from one agent. */
export interface FleetPort {
  readonly role: "regional" | "global";
  /** The API URLs of the routers to which this agent publishes. Empty at a router. */
  readonly globalApis: () => readonly string[];
  /** Whether this worker has `global.standalone`, and knows of no router. */
  readonly isStandalone?: (() => boolean) | undefined;
  /** Undefined without a checkpoint store. */
  readonly store?: CheckpointStorePort | undefined;
}

export interface CheckpointStorePort {
  readonly location: { readonly store: string };
  /** The ids of the keys in the object store's key file. */
  keyIds(): Promise<readonly string[]>;
  /** Performs this agent's part of one step of `patina fleet move-store`. */
  stepMove(step: Body<Api["stepStoreMove"]>): Promise<GivenAnswer<Api["stepStoreMove"]>>;
}

export interface ObjectState {
  readonly values: Readonly<Record<string, SqlValue>>;
  /** Identifies the row's version, for the `ETag` header. */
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
  readonly discards: readonly string[];
}

export type DigestReport = Omit<Answer<Api["getDigest"]>, "cluster" | "node">;

/** A replicated change that this agent could not apply, and has therefore put in quarantine. */
export interface QuarantinedEntry {
  readonly origin: string;
  readonly version: number;
  /** The change's timestamp, from a hybrid logical clock. */
  readonly hlc: bigint;
  readonly reason: string;
  readonly tables: readonly string[];
  readonly bytes: number;
}

/** Finds and repairs damage in this agent's replica. A _bucket_ is a part of a table that has its own digest. */
export interface IntegrityPort {
  quarantined(
    after: { readonly origin: string; readonly version: number } | undefined,
    limit: number,
  ): readonly QuarantinedEntry[];
  /** Tries again to apply all quarantined changes. Throws `store-busy` or `store-failed`. */
  retryQuarantined(): Promise<{ readonly applied: number; readonly remaining: number }>;
  /**
   * Permanently deletes a quarantined change, or returns false if it does not exist. Throws like `retryQuarantined`.
   */
  discardQuarantined(change: { readonly origin: string; readonly version: number }): boolean;
  /**
   * Recomputes every bucket's digest from its rows, and lists the mismatches. Throws `too-many` if a scrub is already
   * running.
   */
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
  /** Why the agent is not ready. */
  readonly reasons: readonly string[];
  /** Writes are accepted, but since the start no peer has confirmed that this agent's data is current. */
  readonly unconfirmed?: true;
  /** Problems that leave the agent ready, but that an operator has to correct. */
  readonly warnings?: readonly string[];
  /** Those of the warnings that make `patina status` fail. */
  readonly problems?: readonly string[];
  /** The warnings with their names and remedies. */
  readonly findings?: Answer<Api["getReadiness"]>["findings"];
  /** The release that this agent runs. */
  readonly version?: string;
  /** How far this agent has got in a restore of its cluster. */
  readonly restore?: "downloading" | "waiting" | "settling";
  /** When this agent's certificate expired, in ISO 8601. Absent if it is still valid. */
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
  /** Give each row of a sorted query a number by which the client can sort it. */
  readonly isRanked: boolean;
  /** Send a `mark` line whenever the client's rows equal the query's result at one commit. */
  readonly isMarked: boolean;
  /** The key under which the caller's use of shared limits is counted. */
  readonly share: string;
  /** Whether the query may read the table of tokens. */
  readonly mayReadSecrets: boolean;
}

/** Detects restores of the cluster. Each restore starts a new, numbered _generation_. */
export interface GenerationsPort {
  /** Returns the newest generation in the object store. If the agent belongs to an older one, it begins to switch. */
  check(): Promise<number>;
  /** Returns the restore that this agent has not applied yet, if any. Unlike `check`, it begins no switch. */
  pending(): Promise<Answer<Api["getPendingRestore"]>["pending"]>;
  readonly stage: (plan: Body<Api["stageRestore"]>) => Promise<Answer<Api["stageRestore"]>>;
  /** Returns whether there was such a stage. */
  readonly discardStage: (checkpoint: string) => boolean;
}

export interface CheckpointsPort {
  /** Writes a small new object and returns its key, by which a caller can tell this agent's store from a copy of it. */
  probe(): Promise<string>;
  create(): Promise<GivenAnswer<Api["createCheckpoint"]>>;
  list(): Promise<GivenAnswer<Api["listCheckpoints"]>["checkpoints"]>;
  show(id: string): Promise<GivenAnswer<Api["getCheckpoint"]>>;
  verify(id: string, withData: boolean): Promise<GivenAnswer<Api["verifyCheckpoint"]>>;
  /**
   * Restores the checkpoint into a temporary directory, compares it with its digest and this agent's rows, and records
   * the result.
   */
  drill(id: string): Promise<Answer<Api["drillCheckpoint"]>>;
  /** The checkpoints that members have announced. This needs no request to the object store. */
  notes(): readonly { readonly level: string; readonly manifest: string; readonly atMs: number }[];
  /** For how long changes have waited for a checkpoint. */
  waitingMs(): number;
  /** The age of the newest checkpoint, or null if there is none. After a restore, it is newer than all notes. */
  ageMs(): number | null;
  /** Counts, for each table, this agent's rows that are missing or different in the checkpoint. */
  countRowsChangedSince(id: string): Promise<Readonly<Record<string, number>>>;
  /** Returns the errors that this agent would meet if the restore were committed now. */
  restoreObstacles(planned: Body<Api["checkRestore"]>): Promise<readonly AppError[]>;
}

/** Ownership of rows in tables with an owner column. */
export interface OwnersPort {
  /** The worker that this agent writes for. */
  readonly worker: string;
  /** Returns a row's owner and its epoch (the number of changes of owner), or undefined if the row does not exist. */
  ownership(table: string, key: readonly SqlValue[]): Ownership | undefined;
  /**
   * Lists the rows that two workers claim (`doubtful`), and this agent's writes that lost to another owner (`fenced`),
   * oldest first.
   */
  conflicts(): { readonly doubtful: readonly ContestedRow[]; readonly fenced: readonly FencedWrite[] };
}

interface PlannedSchema {
  readonly plan: SchemaPlan;
  readonly version: number;
  readonly write: RowWrite | undefined;
}
