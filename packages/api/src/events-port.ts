/** How routes record who did what. */
import type { Answer, Api } from "@patina/contract";
import type { Lease } from "./access/lease.js";

/** Who asks. A caller without a name is anonymous. */
export interface Actor extends Pick<Lease, "from" | "operation"> {
  readonly caller?: { readonly name: string | undefined };
}

export interface Deed {
  readonly action: string;
  readonly subject: string;
}

export interface DeedEnd {
  readonly outcome: "done" | "failed" | "interrupted";
  readonly detail?: string | undefined;
}

export interface EventsPort {
  list(filter: {
    readonly sinceMs: number;
    readonly action: string | undefined;
    readonly limit: number;
  }): Answer<Api["listEvents"]>["events"];
  /** Records the start, does the work, and records its end. The work is done even if the record takes no write. */
  during<T>(actor: Actor, deed: Deed, work: () => Promise<T> | T, detailOf?: (result: T) => string): Promise<T>;
  /** Records a start, or an end with its start. Returns the event's id, and throws like a write. */
  report(actor: Actor, deed: Deed, end: DeedEnd | undefined): Promise<string>;
  /** Records work of which the route knows only afterwards what it was. Never throws. */
  done(actor: Actor, deed: Deed, detail?: string): Promise<void>;
  /** For callers whose requests name no operation: such requests within a minute make one event. Never throws. */
  count(actor: Actor, deed: Deed, rows: number): Promise<void>;
}
