/** Follows the labelled objects of one kind. Only a whole list replaces what is known, so that a partial one deletes nothing. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { type ApiPlace, Forbidden, type Item, type Kind, listAll, watchAll } from "./api-server.js";
import type { Origin } from "./origin.js";

/** After a restore of etcd, a watch is silent without an error. */
const LIST_EVERY_MS = 300_000;
const RETRY_AFTER_MS = 1000;
/** More count as a failure of the API server. */
const ITEMS_MAX = 50_000;

export interface Failure {
  readonly sinceMs: number;
  readonly reason: string;
  readonly isForbidden: boolean;
}

export interface Follower {
  readonly onChanged: () => void;
  /** Gets the failure before this one, if no whole list came between them. It may return a longer pause, in ms. */
  readonly onFailed: (failure: Failure, before: Failure | undefined) => number | undefined;
}

export class Followed<T extends Item> {
  /** By `NAMESPACE/NAME`. Undefined until the first whole list. */
  items: ReadonlyMap<string, T> | undefined;
  /** Of the last whole list. */
  origin: Origin = { signer: "", trusted: [] };
  /** Since the last whole list. */
  failure: Failure | undefined;
  readonly #place: ApiPlace;
  readonly #kind: Kind<T>;

  constructor(place: ApiPlace, kind: Kind<T>) {
    this.#place = place;
    this.#kind = kind;
  }

  async run({ onChanged, onFailed }: Follower, stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      try {
        await this.#follow(onChanged, stop);
      } catch (thrown) {
        if (stop.aborted) return;
        const before = this.failure;
        const sinceMs = before?.sinceMs ?? monotonicMs();
        this.failure = { sinceMs, reason: messageOf(thrown), isForbidden: thrown instanceof Forbidden };
        const pauseMs = onFailed(this.failure, before) ?? RETRY_AFTER_MS;
        await delay(pauseMs, undefined, { signal: stop }).catch(() => undefined); // It is stopped.
      }
    }
  }

  async #follow(onChanged: () => void, stop: AbortSignal): Promise<void> {
    const items = new Map<string, T>();
    let [version, origin] = ["", this.origin];
    for await (const page of listAll(this.#place, this.#kind, stop)) {
      for (const item of page.items) put(items, item);
      ({ version, origin } = page);
    }
    [this.items, this.origin, this.failure] = [items, origin, undefined];
    onChanged();
    for (const endMs = monotonicMs() + LIST_EVERY_MS; monotonicMs() < endMs;) {
      // A server that ends each watch at once is not asked in a tight loop.
      const pause = delay(RETRY_AFTER_MS);
      for await (const change of watchAll(this.#place, this.#kind, version, stop)) {
        ({ version } = change);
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
