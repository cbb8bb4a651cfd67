/**
 * The messages between `ReaderPool` and its child processes, which run users' SQL outside the agent. A process first
 * receives `open`. A query then begins with `start`, and each `next` fetches a batch of its rows, until the last batch
 * or a `cancel`. Every request except `cancel` gets exactly one reply.
 */
import type { AppError, ErrorCode, SqlValue, Statement } from "@patina/base";
import type { PlannedSchema, TrialResult, SchemaChange } from "@patina/database";

export interface ReaderSettings {
  readonly path: string;
  readonly rowsMax: number;
  readonly rowBytesMax: number;
  readonly batchRows: number;
  /**
   * Whether the process is started for a transaction. It then loads the code for writes before it reports that it is
   * ready.
   */
  readonly isForWrites: boolean;
}

export type ReaderRequest =
  | { readonly kind: "open"; readonly settings: ReaderSettings }
  | {
      readonly kind: "start";
      readonly sql: string;
      readonly params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>;
      readonly mayReadSecrets: boolean;
    }
  /**
   * Run a transaction, report the changed rows, and roll back. Without statements, this only loads the current schema.
   */
  | { readonly kind: "rehearse"; readonly statements: readonly Statement[] }
  /** Compute what a new schema would change. */
  | { readonly kind: "plan"; readonly change: SchemaChange }
  | { readonly kind: "next" }
  | { readonly kind: "cancel" };

export type ReaderReply =
  /** The reply to `open`. */
  | { readonly kind: "ready" }
  | { readonly kind: "started"; readonly columns: readonly string[]; readonly types?: readonly string[] }
  | { readonly kind: "planned"; readonly planned: PlannedSchema }
  | { readonly kind: "rehearsed"; readonly rehearsed: TrialResult }
  /** NDJSON lines `{"row":[n,[…]]}`. */
  | { readonly kind: "rows"; readonly lines: string; readonly isLast: boolean }
  | {
      readonly kind: "failed";
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
      readonly details: AppError["details"];
    };
