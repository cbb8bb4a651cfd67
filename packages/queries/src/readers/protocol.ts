/** Messages between the reader pool and its processes. */
import type { AppError, ErrorCode, SqlValue, Statement } from "@patina/base";
import type { PlannedSchema, Rehearsed, SchemaChange } from "@patina/database";

export interface ReaderSettings {
  readonly path: string;
  readonly rowsMax: number;
  readonly rowBytesMax: number;
  readonly batchRows: number;
  /** The process is started for a transaction, and loads what that needs before it says that it is ready. */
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
  /** Without statements it only loads the current schema. */
  | { readonly kind: "rehearse"; readonly statements: readonly Statement[] }
  | { readonly kind: "plan"; readonly change: SchemaChange }
  | { readonly kind: "next" }
  | { readonly kind: "cancel" };

export type ReaderReply =
  /** Answers `open`. */
  | { readonly kind: "ready" }
  | { readonly kind: "started"; readonly columns: readonly string[]; readonly types?: readonly string[] }
  | { readonly kind: "planned"; readonly planned: PlannedSchema }
  | { readonly kind: "rehearsed"; readonly rehearsed: Rehearsed }
  /** NDJSON lines `{"row":[n,[…]]}`. */
  | { readonly kind: "rows"; readonly lines: string; readonly isLast: boolean }
  | {
      readonly kind: "failed";
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
      readonly details: AppError["details"];
    };
