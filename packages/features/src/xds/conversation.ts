/**
 * Holds the protocol state of one xDS client's stream: which resources the client subscribes to, and which it still has
 * to be sent. It implements aggregated discovery (ADS) in the "state of the world" variant, where each request lists
 * all wanted names of one type. `listener.ts` passes requests to `take`, and fetches responses from `next`. Responses
 * are never queued, so a slow client simply gets the latest lists when it reads again.
 */
import { AppError, asAppError } from "@patina/base";
import type { Cancel, Clock } from "@patina/view";
import type { Assignments, Subscription } from "./assignments.js";
import { type DiscoveryRequest, encodeCluster, encodeListener, encodeResponse, TYPE } from "./messages.js";
import { allowedReadings } from "./readings.js";

/** The most resource names of one type. A request with more closes the stream. */
const NAMES_MAX = 5000;
/** Lists beyond this size go into the next response. gRPC clients accept at most 4 MiB. */
const RESPONSE_BYTES_MAX = 1 << 20;
/** Texts from the client, such as its id, its region and its error messages, are truncated to this length. */
const TEXT_CHARS_MAX = 500;
/**
 * Subscriptions that hit a limit are retried at this interval. A round stops after `RETRY_REFUSALS_MAX` failures, and
 * the next round starts with the names that were not tried.
 */
const RETRY_MS = 1000;
const RETRY_REFUSALS_MAX = 20;
/** Errors that retrying cannot fix. */
const PERMANENT_CODES: readonly string[] = ["bad-request", "right-missing"];

/** Encoders for the resource types that depend only on their name, in the order in which clients need them. */
const STATIC_RESOURCES = new Map<string, (name: string) => Uint8Array>([
  [TYPE.listener, encodeListener],
  [TYPE.cluster, encodeCluster],
]);

export interface ConversationParts {
  readonly assignments: Pick<Assignments, "subscribe">;
  readonly clock: Clock;
  /** Identifies the caller, so that limits can be divided fairly between callers. */
  readonly share: string;
  /** Throws `right-missing`. */
  readonly assertMayAsk: (app: string) => void;
  /** Called when `next` may have a response to send. */
  readonly onDue: () => void;
  /** Called when the client rejects an update (a NACK). */
  readonly onRefusal: (type: string, reason: string) => void;
  /** Called when a name cannot be served, at least for now. The client's other subscriptions continue. */
  readonly onUnserved: (name: string, error: AppError) => void;
}

interface Subscribed {
  readonly subscription: Subscription;
  /** Whether the client already had a list when it opened this stream. */
  readonly hasList: boolean;
  sent?: Uint8Array;
}

export class Conversation {
  /** The id that the client has given itself. */
  node = "";
  readonly #parts: ConversationParts;
  #clientRegion: string | undefined;
  /** The names in the client's latest request of each resource type. */
  readonly #namesByType = new Map<string, ReadonlySet<string>>();
  readonly #subscribed = new Map<string, Subscribed>();
  /** The names whose subscription will be retried, each with whether the client already had a list. */
  readonly #namesToRetry = new Map<string, boolean>();
  #cancelRetry: Cancel | undefined;
  /** The static resource types that have to be sent. `#dueApps` holds the apps whose lists may have changed. */
  readonly #dueTypes = new Set<string>();
  readonly #dueApps = new Set<string>();
  /** For each type whose last update the client rejected, the version that it is still using. */
  readonly #keptVersions = new Map<string, string>();
  #responses = 0;
  readonly #epoch: string;

  /** `epoch` is a unique prefix that distinguishes this stream's versions from those of earlier streams. */
  constructor(epoch: string, parts: ConversationParts) {
    this.#epoch = epoch;
    this.#parts = parts;
  }

  get isRefusing(): boolean {
    return this.#keptVersions.size > 0;
  }

  /** Processes one request from the client. Throws `bad-request` and `too-many`. */
  take({ node, typeUrl: type, resourceNames, versionInfo, errorDetail }: DiscoveryRequest): void {
    if (type !== TYPE.assignment && !STATIC_RESOURCES.has(type))
      throw new AppError("bad-request", `Patina has no resources of the type "${type.slice(0, TEXT_CHARS_MAX)}"`, {
        hint: "Ask it for endpoints only, as in ops/guide/integrate/xds.md.",
      });
    if (resourceNames.length > NAMES_MAX)
      throw new AppError("too-many", `a client may subscribe to at most ${NAMES_MAX} apps`, {
        hint: "Divide them among clients.",
      });
    // The client's identity is taken from the first request of the stream.
    if (this.#namesByType.size === 0) {
      this.node = node?.id.slice(0, TEXT_CHARS_MAX) ?? "";
      this.#clientRegion = node?.locality?.region.slice(0, TEXT_CHARS_MAX) || undefined;
    }
    // A rejection lasts until the client reports another version, which shows that it has accepted a later update.
    if (errorDetail !== null) {
      this.#keptVersions.set(type, versionInfo);
      this.#parts.onRefusal(type, errorDetail.message.slice(0, TEXT_CHARS_MAX));
    } else if (this.#keptVersions.get(type) !== versionInfo) this.#keptVersions.delete(type);
    const previousNames = this.#namesByType.get(type);
    const names = new Set(resourceNames);
    this.#namesByType.set(type, names);
    const added = [...names].filter((name) => previousNames?.has(name) !== true);
    const isFirstOfType = previousNames === undefined;
    // A version in the first request means that the client still has lists from an earlier stream.
    if (type === TYPE.assignment) this.#resubscribe(names, added, isFirstOfType && versionInfo !== "");
    else if (isFirstOfType || added.length > 0) this.#dueTypes.add(type);
  }

  /** Returns the next response, or undefined if the client is up to date. */
  next(): Uint8Array | undefined {
    for (const [type, encode] of STATIC_RESOURCES)
      if (this.#dueTypes.delete(type)) return this.#response(type, this.#requestedNames(type).map(encode));
    const lists: Uint8Array[] = [];
    let bytes = 0;
    for (const app of this.#dueApps) {
      const subscribed = this.#subscribed.get(app);
      const latest = subscribed?.subscription.latest(subscribed.hasList);
      bytes += latest?.length ?? 0;
      if (bytes > RESPONSE_BYTES_MAX && lists.length > 0) break;
      this.#dueApps.delete(app);
      if (subscribed !== undefined && latest !== undefined && latest !== subscribed.sent) {
        subscribed.sent = latest;
        lists.push(latest);
      }
    }
    return lists.length === 0 ? undefined : this.#response(TYPE.assignment, lists);
  }

  end(): void {
    this.#resubscribe(new Set(), [], false);
    this.#dueTypes.clear();
    this.#cancelRetry?.();
  }

  /** Returns the requested names without the wildcard `*`, because Patina serves resources only by name. */
  #requestedNames(type: string): string[] {
    return [...(this.#namesByType.get(type) ?? [])].filter((name) => name !== "*");
  }

  #resubscribe(names: ReadonlySet<string>, added: readonly string[], hasList: boolean): void {
    for (const app of this.#namesToRetry.keys()) if (!names.has(app)) this.#namesToRetry.delete(app);
    for (const [app, { subscription }] of this.#subscribed) {
      if (names.has(app)) continue;
      subscription.end();
      this.#subscribed.delete(app);
      this.#dueApps.delete(app);
    }
    for (const app of added) {
      const error = this.#subscribe(app, hasList);
      if (error !== undefined) this.#parts.onUnserved(app.slice(0, TEXT_CHARS_MAX), error);
    }
  }

  /**
   * Returns the error if subscribing fails. Clients never repeat a request for a name, so temporary failures are
   * retried here.
   */
  #subscribe(app: string, hasList: boolean): AppError | undefined {
    const { assignments, assertMayAsk, onDue, clock, share } = this.#parts;
    this.#namesToRetry.delete(app);
    try {
      const onChanged = (): void => {
        this.#dueApps.add(app);
        onDue();
      };
      const subscription = assignments.subscribe(
        app,
        this.#clientRegion,
        share,
        onChanged,
        allowedReadings(app, assertMayAsk),
      );
      this.#subscribed.set(app, { subscription, hasList });
      this.#dueApps.add(app);
      return undefined;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (PERMANENT_CODES.includes(error.code)) return error;
      this.#namesToRetry.set(app, hasList);
      this.#cancelRetry ??= clock.after(RETRY_MS, () => this.#retry());
      return error;
    }
  }

  #retry(): void {
    this.#cancelRetry = undefined;
    let refusals = 0;
    // A name that fails again moves to the end of the map, where this loop would meet it a second time.
    let triesLeft = this.#namesToRetry.size;
    for (const [app, hasList] of this.#namesToRetry) {
      if (this.#subscribe(app, hasList) !== undefined && this.#namesToRetry.has(app)) refusals++;
      if (refusals >= RETRY_REFUSALS_MAX || --triesLeft === 0) break;
    }
    this.#parts.onDue();
  }

  #response(type: string, resources: readonly Uint8Array[]): Uint8Array {
    return encodeResponse(type, `${this.#epoch}-${++this.#responses}`, resources);
  }
}
