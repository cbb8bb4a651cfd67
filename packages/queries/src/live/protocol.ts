/** Messages of the live-query thread. It sends replies and changes in the order in which they happen. */
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import type { QuerySpec } from "../engine/query-spec.js";
import type { TableKeys } from "../engine/changed-keys.js";
import type { LiveQueriesConfig } from "./config.js";

export interface LiveThreadData {
  readonly path: string;
  readonly config: LiveQueriesConfig;
  /** Where the change ids of new queries begin; undefined for a random number each. */
  readonly firstChangeId: number | undefined;
}

export interface LiveStreamOptions {
  /** Resume after this change instead of sending all rows; 0 starts over. */
  readonly from: number | undefined;
  readonly skipRows: boolean;
  /** If the changes after `from` are gone, send a `reset` line and start over instead of failing. */
  readonly mayReset?: boolean;
  /** Rows of a sorted query carry their rank. */
  readonly isRanked?: boolean;
  /** A line marks each place at which the client's rows are the query's result at one commit. */
  readonly isMarked?: boolean;
  /** For Corrosion's clients: typed numbers, nothing but changes with `skipRows`, and errors without code and hint. */
  readonly isCorrosion?: boolean;
  readonly mayReadSecrets?: boolean;
  /** Names the caller. Callers share the limits, and take turns at the processes for whole runs. */
  readonly share?: string;
}

export interface LiveJoin {
  readonly kind: "join";
  /** A query, or the id of one. */
  readonly query: QuerySpec | string;
  readonly options: LiveStreamOptions;
  readonly client: number;
}

export type LiveRequest =
  | LiveJoin
  | { readonly kind: "rows"; readonly client: number }
  | { readonly kind: "leave"; readonly client: number }
  | {
      readonly kind: "changes";
      readonly changes: readonly TableKeys[];
      /** Tables with too many changed keys to name. */
      readonly overflown: readonly string[];
      readonly hasNewSchema: boolean;
      /** Queries whose clients have waited too long for a mark. */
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
      /** Rows follow on request. Their last chunk ends with the `eoq` line. */
      readonly hasRows: boolean;
    }
  | { readonly kind: "rows"; readonly lines: string; readonly isLast: boolean }
  | { readonly kind: "listed"; readonly queries: readonly LiveQueryCost[] }
  /** All queries but the `running` ones have applied every key so far. */
  | { readonly kind: "applied"; readonly running: readonly string[]; readonly isAwake: boolean }
  | { readonly kind: "done" }
  | { readonly kind: "failed"; readonly failure: LiveFailure };

export type LiveNews =
  | {
      readonly kind: "changed";
      readonly queries: readonly { id: string; lines: string; count: number; run: number | undefined }[];
    }
  | { readonly kind: "exact"; readonly id: string }
  | { readonly kind: "ended"; readonly id: string; readonly failure: LiveFailure }
  | { readonly kind: "warning"; readonly text: string };

export type FromThread = LiveNews | { readonly kind: "reply"; readonly to: number; readonly reply: LiveReply };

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
