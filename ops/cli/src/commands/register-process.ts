/**
 * Holds what `patina register` needs as a long-running process, whether it watches a worker or a Kubernetes cluster:
 * the shared flags, the log, the shutdown signal, and the error for an unsuitable agent.
 */
import { type PatinaClient } from "@patina/api/client";
import { AppError, printable } from "@patina/base";
import type { Worker } from "@patina/registrar";
import { onCtrlC } from "../operations/interruption.js";
import { note } from "../output.js";

export interface RegistrarFlags {
  readonly agent?: string;
  /** The directory in which the registrar saves its state across restarts. */
  readonly state?: string;
  /** Delete the registered rows and exit. */
  readonly leave?: boolean;
}

/**
 * Logs a line with control characters escaped. Ids, file names and errors come from other programs, and could otherwise
 * forge log lines.
 */
export const say: Worker["say"] = (text, priority) => note(printable(text), priority);

export function stopAtSignals(): AbortController {
  const stop = new AbortController();
  onCtrlC(() => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  return stop;
}

export function notRegionalAgentError({ url }: PatinaClient, hint: string): AppError {
  return new AppError("bad-request", `${url} is not a regional agent of this release`, { hint });
}
