/**
 * The interface through which API routes write and read the cluster's event log, the record of who did what that
 * `patina events` shows. An event has a start, with the caller and the action, and an end, with the outcome. The
 * daemon's `EventRecord` implements the interface.
 */
import type { Answer, Api } from "@patina/contract";
import type { AdmittedRequest } from "./access/lease.ts";

/**
 * Who requested an action. A caller without a name is recorded as anonymous. `operation` is a label that a CLI command
 * puts on all its writes, so that they appear as one event.
 */
export interface Actor extends Pick<AdmittedRequest, "from" | "operation"> {
  readonly caller: { readonly name: string | undefined };
}

/** What was done and to what, such as the action `delete` with a table as its subject. */
export interface RecordedAction {
  readonly action: string;
  readonly subject: string;
  /**
   * Set if repeating the action has no further effect, as with a revocation that a command sends to every agent. Only
   * such a request may share an event that is already `done`. A caller could otherwise hide a second drain by reusing
   * the first one's operation id.
   */
  readonly isIdempotent?: boolean;
}

export interface ActionOutcome {
  readonly outcome: "done" | "failed" | "interrupted";
  readonly detail?: string | undefined;
}

export interface EventsPort {
  list(filter: {
    readonly sinceMs: number;
    readonly action: string | undefined;
    readonly limit: number;
  }): Answer<Api["listEvents"]>["events"];
  /**
   * Records the start of an event, runs `work`, and records the outcome. The work runs even if the event cannot be
   * written.
   */
  runAndRecord<T>(
    actor: Actor,
    action: RecordedAction,
    work: () => Promise<T> | T,
    detailOf?: (result: T) => string,
  ): Promise<T>;
  /**
   * Records the start of an event if it is new, and its end if `end` is given. Returns the event's id, and throws if
   * the write fails.
   */
  report(actor: Actor, action: RecordedAction, end: ActionOutcome | undefined): Promise<string>;
  /** Records a finished action, for routes that know only afterwards what they have done. Never throws. */
  recordDone(actor: Actor, action: RecordedAction, detail?: string): Promise<void>;
}
