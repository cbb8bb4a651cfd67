/**
 * The messages between an agent's main thread and the thread that evaluates live queries (SQL subscriptions). The main
 * thread sends a `LiveRequest` and gets a `LiveReply`; the other thread also sends a `LiveEvent` on its own, for
 * example when a result changes. Replies and events arrive in the order in which they happened, so a client that joins
 * misses no change.
 *
 * For a new client, the main thread sends `join`, and then fetches the initial result in chunks with `rows`. After
 * commits, it sends `changes` with the primary keys of the changed rows. Each query applies those keys to its result,
 * or runs again in full, and the differences come back in a `changed` event.
 */
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import type { QuerySpec } from "../engine/query-spec.ts";
import type { TableKeys } from "../engine/changed-keys.ts";
import type { LiveQueriesConfig } from "./config.ts";

export interface LiveThreadData {
  readonly path: string;
  readonly config: LiveQueriesConfig;
  /** Where the change ids of new queries begin; undefined for a random number each. */
  readonly firstChangeId: number | undefined;
}

export interface LiveStreamOptions {
  /** Resume after this change instead of sending all rows; 0 starts over. */
  readonly from: number | undefined;
  /** Leave out the initial result, and send only its changes. */
  readonly skipRows: boolean;
  /** If the changes after `from` are gone, send a `reset` line and start over instead of failing. */
  readonly mayReset?: boolean;
  /** Give each row of a sorted query a number by which the client can sort it. */
  readonly isRanked?: boolean;
  /** Send a `mark` line whenever the client's rows equal the query's result at one commit. */
  readonly isMarked?: boolean;
  /**
   * Serve a client of Corrosion, a replicated SQLite service with a similar API. It expects typed numbers, errors
   * without a code or hint, and no line of column names if `skipRows` is set.
   */
  readonly isCorrosion?: boolean;
  /** Whether the query may read the table of tokens. */
  readonly mayReadSecrets?: boolean;
  /** Identifies the caller, so that the limits and the child processes can be shared fairly among callers. */
  readonly share?: string;
}

export interface LiveJoin {
  readonly kind: "join";
  /** A query, or the id of one. */
  readonly query: QuerySpec | string;
  readonly options: LiveStreamOptions;
  /** A number that the main thread chooses, and repeats in this client's `rows` and `leave` requests. */
  readonly client: number;
}

export type LiveRequest =
  | LiveJoin
  | { readonly kind: "rows"; readonly client: number }
  | { readonly kind: "leave"; readonly client: number }
  | {
      readonly kind: "changes";
      readonly changes: readonly TableKeys[];
      /** The tables that have too many changed keys to list. Their queries must run again in full. */
      readonly overflown: readonly string[];
      readonly hasNewSchema: boolean;
      /** The ids of queries to run in full, because their clients have waited too long for a consistent result. */
      readonly overdue: readonly string[];
    }
  | { readonly kind: "list" }
  | { readonly kind: "stop" };

export interface LiveQueryCost {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
  /** Milliseconds of work per second, since the query first ran in this process. */
  readonly msPerSecond: number;
}

export type LiveReply =
  | {
      readonly kind: "joined";
      readonly id: string;
      readonly hash: string;
      /** NDJSON lines to send first. */
      readonly lines: string;
      /** Rows follow on request. Their last chunk ends with the `eoq` (end of query) line. */
      readonly hasRows: boolean;
    }
  | { readonly kind: "rows"; readonly lines: string; readonly isLast: boolean }
  | { readonly kind: "listed"; readonly queries: readonly LiveQueryCost[] }
  /**
   * The reply to `changes`. All queries are up to date, except the ids in `running`, which are in a full run or are
   * catching up after one. `isAwake` is false if no query is being updated, so that `changes` need not be sent.
   */
  | { readonly kind: "applied"; readonly running: readonly string[]; readonly isAwake: boolean }
  | { readonly kind: "done" }
  | { readonly kind: "failed"; readonly failure: LiveFailure };

export type LiveEvent =
  | {
      readonly kind: "changed";
      /** `count` is the number of NDJSON `lines`, and `run` identifies the full run that produced them, if any. */
      readonly queries: readonly { id: string; lines: string; count: number; run: number | undefined }[];
    }
  /** A full run has finished, so the lines sent so far add up to the query's result at one commit. */
  | { readonly kind: "exact"; readonly id: string }
  | { readonly kind: "ended"; readonly id: string; readonly failure: LiveFailure }
  | { readonly kind: "warning"; readonly text: string };

/** A reply's `to` is the number of the request that it answers. */
export type FromThread = LiveEvent | { readonly kind: "reply"; readonly to: number; readonly reply: LiveReply };

export interface LiveFailure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string | undefined;
}

export function failureOf(thrown: unknown): LiveFailure {
  const { code, message, hint } = asAppError(thrown);
  return { code, message, hint };
}

export function errorOf({ code, message, hint }: LiveFailure): AppError {
  return new AppError(code, message, hint === undefined ? {} : { hint });
}
