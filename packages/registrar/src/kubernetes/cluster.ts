/** Follows the pods of one Kubernetes cluster, and the weights of their Services. Without the right to read Services, only labels give weights. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Listing, Source } from "../listing.js";
import type { ApiPlace } from "./api-server.js";
import { type Failure, Followed } from "./followed.js";
import { type Origin, ORIGIN_KEY } from "./origin.js";
import { APP_LABEL, listingOf, type Service, serviceSchema, type Slice, sliceSchema, WEIGHT_KEY } from "./slices.js";
import type { Say } from "../say.js";

/** An API server restarts in less. After this time without it, nothing vouches for the pods, and the agents keep them for a while. */
const BLIND_MS_MAX = 60_000;
/** The first rows wait so long for the Services, so that a restart does not give a canary a whole share for a moment. */
const WEIGHTS_WITHIN_MS = 5000;
/** Earlier charts grant no right for Services, and each refusal is a line in the cluster's audit log. */
const FORBIDDEN_RETRY_MS = 60_000;

export class Cluster implements Source {
  readonly #place: ApiPlace;
  readonly #say: Say;
  readonly #slices: Followed<Slice>;
  readonly #services: Followed<Service>;
  #hasListed = false;
  #endFirstTry = (): void => undefined;
  readonly #firstTry = new Promise<void>((resolve) => (this.#endFirstTry = resolve));
  #endWeighing = (): void => undefined;
  readonly #weighing = new Promise<void>((resolve) => (this.#endWeighing = resolve));

  constructor(place: ApiPlace, say: Say) {
    this.#place = place;
    this.#say = say;
    const group = "/apis/discovery.k8s.io/v1";
    this.#slices = new Followed(place, { name: "EndpointSlices", group, schema: sliceSchema });
    this.#services = new Followed(place, { name: "Services", group: "/api/v1", schema: serviceSchema });
  }

  /** Of the last whole list. */
  get origin(): Origin {
    return this.#slices.origin;
  }

  /** Throws while nobody knows which pods run. */
  async list(): Promise<Listing> {
    await this.#firstTry;
    if (this.#hasListed) await this.#weighing;
    const { items, failure } = this.#slices;
    if (items !== undefined && !isBlind(failure)) return this.#listingOf(items);
    throw new AppError("not-ready", `cannot read the EndpointSlices at ${this.#place.url}: ${failure?.reason}`);
  }

  async watch(onChanged: () => void, stop: AbortSignal): Promise<void> {
    await Promise.all([this.#watchSlices(onChanged, stop), this.#watchServices(onChanged, stop)]);
    this.#endFirstTry();
    this.#endWeighing();
  }

  async #watchSlices(tell: () => void, stop: AbortSignal): Promise<void> {
    const onChanged = (): void => {
      // Kubernetes answers a namespace that does not exist with an empty list.
      if (!this.#hasListed && this.#slices.items?.size === 0)
        this.#say(`no Service in ${this.#place.namespace ?? "any namespace"} has the label ${APP_LABEL} yet`);
      if (!this.#hasListed) void delay(WEIGHTS_WITHIN_MS, undefined, { ref: false }).then(this.#endWeighing);
      this.#hasListed = true;
      this.#endFirstTry();
      tell();
    };
    const onFailed = (failure: Failure, before: Failure | undefined): undefined => {
      if (before === undefined && this.#hasListed)
        this.#say(`listing the EndpointSlices again: ${failure.reason}`, "warning");
      this.#endFirstTry();
      if (isBlind(failure)) tell();
    };
    await this.#slices.run({ onChanged, onFailed }, stop);
  }

  async #watchServices(tell: () => void, stop: AbortSignal): Promise<void> {
    const onChanged = (): void => {
      this.#endWeighing();
      tell();
    };
    const onFailed = ({ isForbidden, reason }: Failure, before: Failure | undefined): number | undefined => {
      if (!isForbidden) return undefined;
      if (before?.isForbidden !== true)
        this.#say(`the annotation ${WEIGHT_KEY} is not read, but a label of that name is: ${reason}`, "warning");
      this.#endWeighing();
      return FORBIDDEN_RETRY_MS;
    };
    await this.#services.run({ onChanged, onFailed }, stop);
  }

  #listingOf(slices: ReadonlyMap<string, Slice>): Listing {
    const { items: known, failure } = this.#services;
    const { services, problems } = listingOf(slices.values(), known);
    // The namespace is already part of the prefix of the registrar's rows.
    const inPrefix = this.#place.namespace === undefined ? "" : `${this.#place.namespace}/`;
    const pods = services.map((pod) => ({
      ...pod,
      id: pod.id.slice(inPrefix.length),
      meta: { ...pod.meta, [ORIGIN_KEY]: this.origin.signer },
    }));
    // An installation that never had the right has lost nothing.
    const isStale = isBlind(failure) && (known !== undefined || failure?.isForbidden === false);
    const stale = `weights in annotations stay as last known, since the Services cannot be read: ${failure?.reason}`;
    return { services: pods, problems: isStale ? [...problems, stale] : problems };
  }
}

function isBlind(failure: Failure | undefined): boolean {
  return failure !== undefined && monotonicMs() - failure.sinceMs > BLIND_MS_MAX;
}
