/**
 * Defines `AppError`, the error that users of Patina's API and command line see. It has a stable code for clients to
 * match on (see `error-codes.ts`), a message that states the cause, and a hint that says what to do.
 */
import type { ErrorCode } from "./error-codes.ts";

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

/**
 * Returns the message of any thrown value. When a connection to a host name with several addresses fails, Node throws
 * an `AggregateError` with an empty message, so the messages of its inner errors are joined instead.
 */
export function messageOf(thrown: unknown): string {
  if (thrown instanceof AggregateError && thrown.message === "") return thrown.errors.map(messageOf).join(", ");
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** Returns an `AppError` unchanged, and wraps any other thrown value in a new `AppError` with the given code. */
export function asAppError(thrown: unknown, code: ErrorCode = "internal"): AppError {
  return thrown instanceof AppError ? thrown : new AppError(code, messageOf(thrown), { cause: thrown });
}
