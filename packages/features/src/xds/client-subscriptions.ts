/**
 * Tracks the endpoint lists that one xDS client (Envoy or gRPC) subscribes to, and which of them it has yet to be sent.
 * Each request from the client names all the apps that it wants (`update`). Each response carries the lists that have
 * changed (`takeChangedLists`).
 *
 * Subscribing can fail for a while, for example when the agent is at its limit of apps. Clients never repeat a request
 * for a name, so such subscriptions are retried here.
 */
import { type AppError, asAppError } from "@patina/base";
import type { Cancel, Clock } from "@patina/view";
import type { Assignments, Subscription } from "./assignments.ts";
import { allowedInterpretations } from "./readings.ts";

/**
 * A list that would take a response beyond this size goes into the next response, unless it is the response's first
 * list. gRPC clients accept at most 4 MiB.
 */
const RESPONSE_BYTES_MAX = 1 << 20;
/** Texts from the client, such as its id, its region and its error messages, are truncated to this length. */
export const TEXT_CHARS_MAX = 500;
/**
 * Subscriptions that hit a limit are retried at this interval. A round stops after `RETRY_REFUSALS_MAX` failures, and
 * the next round starts with the names that were not tried.
 */
const RETRY_MS = 1000;
const RETRY_REFUSALS_MAX = 20;
/** Errors that retrying cannot fix. */
const PERMANENT_CODES: readonly string[] = ["bad-request", "right-missing"];

export interface SubscriptionOptions {
  /** The endpoint lists, which xDS calls assignments. All clients share them. */
  readonly assignments: Pick<Assignments, "subscribe">;
  readonly clock: Clock;
  /** Identifies the caller, so that limits can be divided fairly between callers. */
  readonly share: string;
  /** Throws `right-missing` if the client's token does not cover this app. */
  readonly assertMayAsk: (app: string) => void;
  /** Called when there may be something to send. */
  readonly onDue: () => void;
  /** Called when a name cannot be served, at least for now. The client's other subscriptions continue. */
  readonly onUnserved: (name: string, error: AppError) => void;
}

interface Subscribed {
  readonly subscription: Subscription;
  /** Whether the client has reconnected, and still has a list from its previous stream. */
  readonly cameWithList: boolean;
  /** The encoded list that was last sent. The same array is not sent twice in a row. */
  sent?: Uint8Array;
}

export class ClientSubscriptions {
  /** The region that the client says it is in. It must be set before the first `update`. */
  clientRegion: string | undefined;
  readonly #options: SubscriptionOptions;
  readonly #subscribed = new Map<string, Subscribed>();
  /** The names whose lists may have changed since they were last sent. */
  readonly #changedNames = new Set<string>();
  /** The names whose subscription will be retried, each with whether the client already had a list. */
  readonly #namesToRetry = new Map<string, boolean>();
  #cancelRetry: Cancel | undefined;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
  }

  /** `names` are all that the client now wants, and `added` are those that its previous request lacked. */
  update(names: ReadonlySet<string>, added: readonly string[], cameWithList: boolean): void {
    this.#unsubscribeExcept(names);
    for (const name of added) {
      const error = this.#subscribe(name, cameWithList);
      if (error !== undefined) this.#options.onUnserved(name.slice(0, TEXT_CHARS_MAX), error);
    }
  }

  /** Returns as many changed lists as fit into one response, and records them as sent. */
  takeChangedLists(): Uint8Array[] {
    const lists: Uint8Array[] = [];
    let bytes = 0;
    for (const name of this.#changedNames) {
      const subscribed = this.#subscribed.get(name);
      // `latest` is undefined if there is no list yet, or if it may be less complete than the one the client came with.
      const latest = subscribed?.subscription.latest(subscribed.cameWithList);
      bytes += latest?.length ?? 0;
      if (bytes > RESPONSE_BYTES_MAX && lists.length > 0) break;
      this.#changedNames.delete(name);
      if (subscribed === undefined || latest === undefined) continue;
      if (latest !== subscribed.sent) lists.push(latest);
      subscribed.sent = latest;
    }
    return lists;
  }

  close(): void {
    this.#unsubscribeExcept(new Set());
    this.#cancelRetry?.();
  }

  #unsubscribeExcept(names: ReadonlySet<string>): void {
    for (const name of this.#namesToRetry.keys()) if (!names.has(name)) this.#namesToRetry.delete(name);
    for (const [name, { subscription }] of this.#subscribed) {
      if (names.has(name)) continue;
      subscription.end();
      this.#subscribed.delete(name);
      this.#changedNames.delete(name);
    }
  }

  /** Returns the error if subscribing fails, and schedules a retry unless the error is permanent. */
  #subscribe(name: string, cameWithList: boolean): AppError | undefined {
    const { assignments, assertMayAsk, onDue, clock, share } = this.#options;
    this.#namesToRetry.delete(name);
    try {
      const onChanged = (): void => {
        this.#changedNames.add(name);
        onDue();
      };
      // `db.service.consul` can mean an app of that very name, or the app `db`. Keep what the caller may look up.
      const possibleApps = allowedInterpretations(name, assertMayAsk);
      const subscription = assignments.subscribe(name, this.clientRegion, share, onChanged, possibleApps);
      this.#subscribed.set(name, { subscription, cameWithList });
      this.#changedNames.add(name);
      return undefined;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (PERMANENT_CODES.includes(error.code)) return error;
      this.#namesToRetry.set(name, cameWithList);
      this.#cancelRetry ??= clock.after(RETRY_MS, () => this.#retry());
      return error;
    }
  }

  #retry(): void {
    this.#cancelRetry = undefined;
    let refusals = 0;
    // A name that fails again moves to the end of the map, where this loop would meet it a second time.
    let triesLeft = this.#namesToRetry.size;
    for (const [name, cameWithList] of this.#namesToRetry) {
      const error = this.#subscribe(name, cameWithList);
      if (error !== undefined && this.#namesToRetry.has(name)) refusals++;
      triesLeft--;
      if (refusals >= RETRY_REFUSALS_MAX || triesLeft === 0) break;
    }
    this.#options.onDue();
  }
}
