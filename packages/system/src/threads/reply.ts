/**
 * The reply that a worker thread or child process sends for a request, shared by `RpcWorker` and `OneShotProcess`. An
 * `AppError` loses its fields when it is sent to another thread, so it travels as plain data and is rebuilt for the
 * caller. The `ticket` matches a reply to its request.
 */
import { AppError, asAppError, type ErrorCode } from "@patina/base";

export type ThreadReply =
  | { readonly ticket: number; readonly ok: true; readonly result: unknown }
  | {
      readonly ticket: number;
      readonly ok: false;
      readonly code: ErrorCode;
      readonly message: string;
      readonly hint: string | undefined;
      readonly details?: AppError["details"];
    };

export async function replyTo(ticket: number, work: () => unknown): Promise<ThreadReply> {
  try {
    return { ticket, ok: true, result: await work() };
  } catch (thrown) {
    const { code, message, hint, details } = asAppError(thrown, "store-failed");
    return { ticket, ok: false, code, message, hint, details };
  }
}

export function errorOf({ code, message, hint, details = {} }: ThreadReply & { ok: false }): AppError {
  return new AppError(code, message, hint === undefined ? { details } : { hint, details });
}

export function workFailed(what: string, why: string): AppError {
  return new AppError("internal", `${what} failed: ${why}`, {
    hint: "Try again. The failed thread or process is restarted automatically.",
  });
}

export function stoppingError(): AppError {
  return new AppError("not-ready", "the agent is stopping", { hint: "Ask another agent." });
}
