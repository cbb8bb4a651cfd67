/** Follows the pods of one Kubernetes cluster. Only a whole list replaces what is known, so that a partial one deletes nothing. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Listing, Source } from "../listing.js";
import { type ApiPlace, listSlices, watchSlices } from "./api-server.js";
import { type Origin, ORIGIN_KEY } from "./origin.js";
import { APP_LABEL, listingOf, type Slice } from "./slices.js";

/** After a restore of etcd, a watch is silent without an error. */
const LIST_EVERY_MS = 300_000;
const RETRY_AFTER_MS = 1000;
/** Pods run on while their API server restarts. After this time without it, nothing vouches for them. */
const BLIND_MS_MAX = 60_000;
/** More count as a failure of the API server. */
const SLICES_MAX = 50_000;

export class Cluster implements Source {
  readonly #place: ApiPlace;
  readonly #say: (text: string) => void;
  #slices: Map<string, Slice> | undefined;
  #origin: Origin = { signer: "", trusted: [] };
  /** Since the last whole list. */
  #failure: { readonly sinceMs: number; readonly reason: string } | undefined;
  #endFirstTry = (): void => undefined;
  readonly #firstTry = new Promise<void>((resolve) => (this.#endFirstTry = resolve));

  constructor(place: ApiPlace, say: (text: string) => void) {
    this.#place = place;
    this.#say = say;
  }

  /** Of the last whole list. */
  get origin(): Origin {
    return this.#origin;
  }

  /** Throws while nobody knows which pods run. */
  async list(): Promise<Listing> {
    await this.#firstTry;
    if (this.#slices !== undefined && !this.#isBlind) return this.#listingOf(this.#slices);
    throw new AppError("not-ready", `cannot read the EndpointSlices at ${this.#place.url}: ${this.#failure?.reason}`);
  }

  async watch(onChanged: () => void, stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      try {
        await this.#follow(onChanged, stop);
      } catch (thrown) {
        const reason = messageOf(thrown);
        if (this.#failure === undefined && this.#slices !== undefined && !stop.aborted)
          this.#say(`listing the EndpointSlices again: ${reason}`);
        this.#failure = { sinceMs: this.#failure?.sinceMs ?? monotonicMs(), reason };
        this.#endFirstTry();
        if (this.#isBlind) onChanged();
        await delay(RETRY_AFTER_MS, undefined, { signal: stop }).catch(() => undefined); // It is stopped.
      }
    }
    this.#endFirstTry();
  }

  get #isBlind(): boolean {
    return this.#failure !== undefined && monotonicMs() - this.#failure.sinceMs > BLIND_MS_MAX;
  }

  #listingOf(slices: ReadonlyMap<string, Slice>): Listing {
    const { services, problems } = listingOf(slices.values());
    // The namespace is already part of the prefix of the registrar's rows.
    const inPrefix = this.#place.namespace === undefined ? "" : `${this.#place.namespace}/`;
    const pods = services.map((pod) => ({
      ...pod,
      id: pod.id.slice(inPrefix.length),
      meta: { ...pod.meta, [ORIGIN_KEY]: this.#origin.signer },
    }));
    return { services: pods, problems };
  }

  async #follow(onChanged: () => void, stop: AbortSignal): Promise<void> {
    const slices = new Map<string, Slice>();
    let [version, origin] = ["", this.#origin];
    for await (const page of listSlices(this.#place, stop)) {
      for (const slice of page.items) put(slices, slice);
      ({ version, origin } = page);
    }
    // Kubernetes answers a namespace that does not exist with an empty list.
    if (this.#slices === undefined && slices.size === 0)
      this.#say(`no Service in ${this.#place.namespace ?? "any namespace"} has the label ${APP_LABEL} yet`);
    [this.#slices, this.#origin, this.#failure] = [slices, origin, undefined];
    this.#endFirstTry();
    onChanged();
    for (const endMs = monotonicMs() + LIST_EVERY_MS; monotonicMs() < endMs;) {
      // A server that ends each watch at once is not asked in a tight loop.
      const pause = delay(RETRY_AFTER_MS);
      for await (const event of watchSlices(this.#place, version, stop)) {
        version = event.object.metadata.resourceVersion;
        if (event.type === "BOOKMARK") continue;
        if (event.type === "DELETED") slices.delete(keyOf(event.object));
        else put(slices, event.object);
        onChanged();
      }
      await pause;
    }
  }
}

function put(slices: Map<string, Slice>, slice: Slice): void {
  if (slices.set(keyOf(slice), slice).size > SLICES_MAX)
    throw new AppError("too-many", `over ${SLICES_MAX} have the label. Run a registrar for each namespace`);
}

function keyOf({ metadata }: Slice): string {
  return `${metadata.namespace}/${metadata.name}`;
}
