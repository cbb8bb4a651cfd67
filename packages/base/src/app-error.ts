/** The error that callers of Patina see: a stable code, the cause, and a hint that says what to do. */
import type { ErrorCode } from "./error-codes.js";

export interface AppErrorOptions {
  /** What the reader can do now, as an imperative sentence. */
  readonly hint?: string;
  readonly cause?: unknown;
  /** Machine-readable details, e.g. the file, line and key of a bad config. */
  readonly details?: Readonly<Record<string, string | number | readonly string[]>>;
}

export class AppError extends Error {
  readonly code: ErrorCode;
  readonly hint: string | undefined;
  readonly details: Readonly<Record<string, string | number | readonly string[]>>;

  constructor(code: ErrorCode, message: string, options: AppErrorOptions = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.name = "AppError";
    this.code = code;
    this.hint = options.hint;
    this.details = options.details ?? {};
  }
}

/** The message of any thrown value. A connection to a name with several addresses fails with one error for each, and no message. */
export function messageOf(thrown: unknown): string {
  if (thrown instanceof AggregateError && thrown.message === "") return thrown.errors.map(messageOf).join(", ");
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** The thrown value as an `AppError`. Other values get `code` and become its cause. */
export function asAppError(thrown: unknown, code: ErrorCode = "internal"): AppError {
  return thrown instanceof AppError ? thrown : new AppError(code, messageOf(thrown), { cause: thrown });
}
