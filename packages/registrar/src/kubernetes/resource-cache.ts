/**
 * Keeps an in-memory copy of the Kubernetes objects of one kind, such as EndpointSlices, that have Patina's label. It
 * lists them, applies the changes from a watch, and lists again after any error. The copy is replaced only by a
 * complete list, so that a failure halfway through does not make pods disappear.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { type ApiServerOptions, Forbidden, type Item, type Kind, listAll, watchAll } from "./api-server.ts";
import type { ClusterIdentity } from "./origin.ts";

/**
 * The objects are also listed periodically, because after a restore of etcd, a watch can stop delivering events without
 * any error.
 */
const LIST_EVERY_MS = 300_000;
const RETRY_AFTER_MS = 1000;
/** A list with more objects is treated like a failure of the API server. */
const ITEMS_MAX = 50_000;

export interface Failure {
  /** When the current series of failures began, by the monotonic clock. */
  readonly sinceMs: number;
  readonly reason: string;
  readonly isForbidden: boolean;
}

export interface CacheListener {
  readonly onChanged: () => void;
  /**
   * `before` is the previous failure, unless a complete list has succeeded since. The callback may return a longer
   * retry delay, in ms.
   */
  readonly onFailed: (failure: Failure, before: Failure | undefined) => number | undefined;
}

export class ResourceCache<T extends Item> {
  /** The objects by `NAMESPACE/NAME`, or undefined until the first complete list. */
  items: ReadonlyMap<string, T> | undefined;
  /** The identity of the cluster that returned the last complete list. */
  origin: ClusterIdentity = { signer: "", trusted: [] };
  /** Set from a failure until the next complete list. */
  failure: Failure | undefined;
  readonly #place: ApiServerOptions;
  readonly #kind: Kind<T>;

  constructor(place: ApiServerOptions, kind: Kind<T>) {
    this.#place = place;
    this.#kind = kind;
  }

  async run({ onChanged, onFailed }: CacheListener, stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      try {
        await this.#follow(onChanged, stop);
      } catch (thrown) {
        if (stop.aborted) return;
        const before = this.failure;
        const sinceMs = before?.sinceMs ?? monotonicMs();
        this.failure = { sinceMs, reason: messageOf(thrown), isForbidden: thrown instanceof Forbidden };
        const pauseMs = onFailed(this.failure, before) ?? RETRY_AFTER_MS;
        await delay(pauseMs, undefined, { signal: stop }).catch(() => undefined); // An abort ends the pause.
      }
    }
  }

  /** Lists all objects, and then applies their changes until the next periodic list is due. */
  async #follow(onChanged: () => void, stop: AbortSignal): Promise<void> {
    const items = new Map<string, T>();
    let version = "";
    let origin = this.origin;
    for await (const page of listAll(this.#place, this.#kind, stop)) {
      for (const item of page.items) put(items, item);
      ({ version, origin } = page);
    }
    this.items = items;
    this.origin = origin;
    this.failure = undefined;
    onChanged();
    for (const endMs = monotonicMs() + LIST_EVERY_MS; monotonicMs() < endMs;) {
      // This pause prevents a busy loop if the server closes each watch immediately.
      const pause = delay(RETRY_AFTER_MS);
      for await (const change of watchAll(this.#place, this.#kind, version, stop)) {
        ({ version } = change);
        // A bookmark has no item, and only advances the version.
        if (change.item === undefined) continue;
        if (change.isDeleted === true) items.delete(keyOf(change.item));
        else put(items, change.item);
        onChanged();
      }
      await pause;
    }
  }
}

function put<T extends Item>(items: Map<string, T>, item: T): void {
  if (items.set(keyOf(item), item).size > ITEMS_MAX)
    throw new AppError("too-many", `over ${ITEMS_MAX} have the label. Run a registrar for each namespace`);
}

function keyOf({ metadata }: Item): string {
  return `${metadata.namespace}/${metadata.name}`;
}
