/**
 * One client's stream of aggregated discovery, in the variant "state of the world": what the client subscribes to, and what it still has
 * to be sent. Nothing is queued. A slow client gets the latest lists when it reads again.
 */
import { AppError, asAppError } from "@patina/base";
import type { Cancel, Clock } from "@patina/view";
import type { Assignments, Subscription } from "./assignments.js";
import { type DiscoveryRequest, encodeCluster, encodeListener, encodeResponse, TYPE } from "./messages.js";
import { allowedReadings } from "./readings.js";

/** Names of one type. A request with more ends the stream. */
const NAMES_MAX = 5000;
/** Further lists go into the next response. gRPC clients take 4 MiB. */
const RESPONSE_BYTES_MAX = 1 << 20;
/** Of a client's id, its region and its reasons. The rest is cut. */
const TEXT_CHARS_MAX = 500;
/** Names that found no room are tried again at this interval, until so many have been refused. The others come first the next time. */
const RETRY_MS = 1000;
const RETRY_REFUSALS_MAX = 20;
/** These refusals would be the same at every try. */
const LASTING: readonly string[] = ["bad-request", "right-missing"];

/** In the order in which clients need them. Their resources depend on the name alone. */
const FIXED = new Map<string, (name: string) => Uint8Array>([
  [TYPE.listener, encodeListener],
  [TYPE.cluster, encodeCluster],
]);

export interface ConversationParts {
  readonly assignments: Pick<Assignments, "subscribe">;
  readonly clock: Clock;
  /** Names the caller. */
  readonly share: string;
  /** Throws `right-missing`. */
  readonly assertMayAsk: (app: string) => void;
  /** `next` may have a response. */
  readonly onDue: () => void;
  readonly onRefusal: (type: string, reason: string) => void;
  /** The client gets no list for this name, at least for now, and keeps its other ones. */
  readonly onUnserved: (name: string, error: AppError) => void;
}

interface Subscribed {
  readonly subscription: Subscription;
  /** The client had a list before this stream. */
  readonly hasList: boolean;
  sent?: Uint8Array;
}

export class Conversation {
  /** The id that the client has given itself. */
  node = "";
  readonly #parts: ConversationParts;
  #near: string | undefined;
  readonly #names = new Map<string, ReadonlySet<string>>();
  readonly #subscribed = new Map<string, Subscribed>();
  /** The names that wait for room, and whether the client had a list of each. */
  readonly #refused = new Map<string, boolean>();
  #cancelRetry: Cancel | undefined;
  readonly #dueTypes = new Set<string>();
  readonly #dueApps = new Set<string>();
  /** By type, the version that the client has kept when it refused an update. */
  readonly #kept = new Map<string, string>();
  #responses = 0;
  readonly #epoch: string;

  /** `epoch` tells this stream's versions from those of earlier ones. */
  constructor(epoch: string, parts: ConversationParts) {
    this.#epoch = epoch;
    this.#parts = parts;
  }

  get isRefusing(): boolean {
    return this.#kept.size > 0;
  }

  /** Throws `bad-request` and `too-many`. */
  take({ node, typeUrl: type, resourceNames, versionInfo, errorDetail }: DiscoveryRequest): void {
    if (type !== TYPE.assignment && !FIXED.has(type))
      throw new AppError("bad-request", `Patina has no resources of the type "${type.slice(0, TEXT_CHARS_MAX)}"`, {
        hint: "Ask it for endpoints only, as in ops/guide/integrate/xds.md.",
      });
    if (resourceNames.length > NAMES_MAX)
      throw new AppError("too-many", `a client may follow ${NAMES_MAX} apps`, { hint: "Divide them among clients." });
    if (this.#names.size === 0) {
      this.node = node?.id.slice(0, TEXT_CHARS_MAX) ?? "";
      this.#near = node?.locality?.region.slice(0, TEXT_CHARS_MAX) || undefined;
    }
    if (errorDetail !== null) {
      this.#kept.set(type, versionInfo);
      this.#parts.onRefusal(type, errorDetail.message.slice(0, TEXT_CHARS_MAX));
    } else if (this.#kept.get(type) !== versionInfo) this.#kept.delete(type);
    const [before, names] = [this.#names.get(type), new Set(resourceNames)];
    this.#names.set(type, names);
    const added = [...names].filter((name) => before?.has(name) !== true);
    if (type === TYPE.assignment) this.#resubscribe(names, added, before === undefined && versionInfo !== "");
    else if (before === undefined || added.length > 0) this.#dueTypes.add(type);
  }

  /** Undefined if the client has everything. */
  next(): Uint8Array | undefined {
    for (const [type, encode] of FIXED)
      if (this.#dueTypes.delete(type)) return this.#response(type, this.#named(type).map(encode));
    const lists: Uint8Array[] = [];
    let bytes = 0;
    for (const app of this.#dueApps) {
      const subscribed = this.#subscribed.get(app);
      const latest = subscribed?.subscription.latest(subscribed.hasList);
      bytes += latest?.length ?? 0;
      if (bytes > RESPONSE_BYTES_MAX && lists.length > 0) break;
      this.#dueApps.delete(app);
      if (subscribed !== undefined && latest !== undefined && latest !== subscribed.sent)
        lists.push((subscribed.sent = latest));
    }
    return lists.length === 0 ? undefined : this.#response(TYPE.assignment, lists);
  }

  end(): void {
    this.#resubscribe(new Set(), [], false);
    this.#dueTypes.clear();
    this.#cancelRetry?.();
  }

  /** `*` asks for all resources, and Patina has none without a name. */
  #named(type: string): string[] {
    return [...(this.#names.get(type) ?? [])].filter((name) => name !== "*");
  }

  #resubscribe(names: ReadonlySet<string>, added: readonly string[], hasList: boolean): void {
    for (const app of this.#refused.keys()) if (!names.has(app)) this.#refused.delete(app);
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

  /** Returns why it could not. Clients never ask again for a name, so this side has to. */
  #subscribe(app: string, hasList: boolean): AppError | undefined {
    const { assignments, assertMayAsk, onDue, clock, share } = this.#parts;
    this.#refused.delete(app);
    try {
      const onChanged = (): void => {
        this.#dueApps.add(app);
        onDue();
      };
      const subscription = assignments.subscribe(app, this.#near, share, onChanged, allowedReadings(app, assertMayAsk));
      this.#subscribed.set(app, { subscription, hasList });
      this.#dueApps.add(app);
      return undefined;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (LASTING.includes(error.code)) return error;
      this.#refused.set(app, hasList);
      this.#cancelRetry ??= clock.after(RETRY_MS, () => this.#retry());
      return error;
    }
  }

  #retry(): void {
    this.#cancelRetry = undefined;
    let [refusals, triesLeft] = [0, this.#refused.size];
    for (const [app, hasList] of this.#refused) {
      if (this.#subscribe(app, hasList) !== undefined && this.#refused.has(app)) refusals++;
      if (refusals >= RETRY_REFUSALS_MAX || --triesLeft === 0) break;
    }
    this.#parts.onDue();
  }

  #response(type: string, resources: readonly Uint8Array[]): Uint8Array {
    return encodeResponse(type, `${this.#epoch}-${++this.#responses}`, resources);
  }
}
