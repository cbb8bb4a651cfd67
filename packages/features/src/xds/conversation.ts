/**
 * Holds the protocol state of one xDS client's stream: which resources the client subscribes to, and which it still has
 * to be sent. It implements aggregated discovery (ADS) in the "state of the world" variant, where each request lists
 * all wanted names of one type. A gRPC client that calls `web` asks for the listener `web`, then for the cluster `web`,
 * and then for its assignment, which is the endpoint list. Only assignments ever change.
 *
 * `serve-stream.ts` passes requests to `handleRequest`, and fetches responses from `takeNextResponse`. Responses are
 * never queued, so a slow client simply gets the latest lists when it reads again.
 */
import { AppError } from "@patina/base";
import { ClientSubscriptions, type SubscriptionOptions, TEXT_CHARS_MAX } from "./client-subscriptions.ts";
import { type DiscoveryRequest, encodeCluster, encodeListener, encodeResponse, TYPE } from "./messages.ts";

/** The most resource names of one type. A request with more closes the stream. */
const NAMES_MAX = 5000;

/** Encoders for the resource types that depend only on their name, in the order in which clients need them. */
const STATIC_RESOURCES = new Map<string, (name: string) => Uint8Array>([
  [TYPE.listener, encodeListener],
  [TYPE.cluster, encodeCluster],
]);

export interface ConversationParts extends SubscriptionOptions {
  /** Called when the client rejects an update (a NACK). */
  readonly onRefusal: (type: string, reason: string) => void;
}

export class Conversation {
  /** The id that the client has given itself. */
  node = "";
  readonly #onRefusal: ConversationParts["onRefusal"];
  readonly #subscriptions: ClientSubscriptions;
  /** The names in the client's latest request of each resource type. */
  readonly #namesByType = new Map<string, ReadonlySet<string>>();
  readonly #unsentStaticTypes = new Set<string>();
  /** For each type whose last update the client rejected, the version that it is still using. */
  readonly #versionsAtRejection = new Map<string, string>();
  #responses = 0;
  readonly #epoch: string;

  /** `epoch` is a unique prefix that distinguishes this stream's versions from those of earlier streams. */
  constructor(epoch: string, options: ConversationParts) {
    this.#epoch = epoch;
    this.#onRefusal = options.onRefusal;
    this.#subscriptions = new ClientSubscriptions(options);
  }

  /** Whether the client has rejected its last update of any type. */
  get isRefusing(): boolean {
    return this.#versionsAtRejection.size > 0;
  }

  /** Processes one request from the client. Throws `bad-request` and `too-many`. */
  handleRequest(request: DiscoveryRequest): void {
    assertServable(request);
    const isFirstRequest = this.#namesByType.size === 0;
    if (isFirstRequest) this.#noteIdentity(request);
    this.#noteRejection(request);
    this.#noteNames(request);
  }

  /** Returns the next response, or undefined if the client is up to date. */
  takeNextResponse(): Uint8Array | undefined {
    for (const [type, encode] of STATIC_RESOURCES)
      if (this.#unsentStaticTypes.delete(type)) return this.#response(type, this.#requestedNames(type).map(encode));
    const lists = this.#subscriptions.takeChangedLists();
    return lists.length === 0 ? undefined : this.#response(TYPE.assignment, lists);
  }

  end(): void {
    this.#subscriptions.close();
    this.#unsentStaticTypes.clear();
  }

  #noteIdentity({ node }: DiscoveryRequest): void {
    this.node = node?.id.slice(0, TEXT_CHARS_MAX) ?? "";
    this.#subscriptions.clientRegion = node?.locality?.region.slice(0, TEXT_CHARS_MAX) || undefined;
  }

  /** A rejection lasts until the client reports another version, which shows that it has accepted a later update. */
  #noteRejection({ typeUrl: type, versionInfo, errorDetail }: DiscoveryRequest): void {
    if (errorDetail !== null) {
      this.#versionsAtRejection.set(type, versionInfo);
      this.#onRefusal(type, errorDetail.message.slice(0, TEXT_CHARS_MAX));
    } else if (this.#versionsAtRejection.get(type) !== versionInfo) this.#versionsAtRejection.delete(type);
  }

  #noteNames({ typeUrl: type, resourceNames, versionInfo }: DiscoveryRequest): void {
    const previousNames = this.#namesByType.get(type);
    const names = new Set(resourceNames);
    this.#namesByType.set(type, names);
    const added = [...names].filter((name) => previousNames?.has(name) !== true);
    const isFirstOfType = previousNames === undefined;
    // A version in the first request means that the client still has lists from an earlier stream.
    const hasEarlierLists = isFirstOfType && versionInfo !== "";
    if (type === TYPE.assignment) this.#subscriptions.update(names, added, hasEarlierLists);
    else if (isFirstOfType || added.length > 0) this.#unsentStaticTypes.add(type);
  }

  /** Returns the requested names without the wildcard `*`, because Patina serves resources only by name. */
  #requestedNames(type: string): string[] {
    return [...(this.#namesByType.get(type) ?? [])].filter((name) => name !== "*");
  }

  #response(type: string, resources: readonly Uint8Array[]): Uint8Array {
    return encodeResponse(type, `${this.#epoch}-${++this.#responses}`, resources);
  }
}

function assertServable({ typeUrl: type, resourceNames }: DiscoveryRequest): void {
  if (type !== TYPE.assignment && !STATIC_RESOURCES.has(type))
    throw new AppError("bad-request", `Patina has no resources of the type "${type.slice(0, TEXT_CHARS_MAX)}"`, {
      hint: "Ask it for endpoints only, as in ops/guide/integrate/xds.md.",
    });
  if (resourceNames.length > NAMES_MAX)
    throw new AppError("too-many", `a client may subscribe to at most ${NAMES_MAX} apps`, {
      hint: "Divide them among clients.",
    });
}
