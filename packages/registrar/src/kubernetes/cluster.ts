/**
 * The registrar's source for `--kubernetes`. It watches one cluster's EndpointSlices to find its pods, and its Services
 * to read their weight annotations. If it has no permission to read Services, it still works, but takes weights only
 * from labels.
 *
 * `watch` keeps a cache of each kind up to date, and wakes the registrar after each change. The registrar then calls
 * `list`, which answers from the caches. If `list` throws, the registrar stops renewing its lease, the heartbeat that
 * tells agents that the pods' rows are current.
 */
import { setTimeout as delay } from "node:timers/promises";
import { monotonicMs } from "@patina/system";
import type { Listing, Source } from "../listing.ts";
import type { ApiServerOptions } from "./api-server.ts";
import { type Failure, ResourceCache } from "./resource-cache.ts";
import { type ClusterIdentity, ORIGIN_KEY } from "./origin.ts";
import { APP_LABEL, listingOf, type Service, serviceSchema, type Slice, sliceSchema, WEIGHT_KEY } from "./slices.ts";
import type { Say } from "../say.ts";

/**
 * How long the last known pods are trusted while the API server is unreachable, which is enough for it to restart.
 * After that, the registrar stops renewing its lease, although agents keep the pods for a while longer.
 */
const OUTAGE_MS_MAX = 60_000;
/**
 * The first listing waits up to this long for the Services. Otherwise a restart would briefly give a canary a full
 * share of the traffic.
 */
const WEIGHTS_WITHIN_MS = 5000;
/**
 * A forbidden request is retried slowly. Earlier Helm charts grant no access to Services, and each attempt adds a line
 * to the cluster's audit log.
 */
const FORBIDDEN_RETRY_MS = 60_000;

export class Cluster implements Source {
  readonly #apiServer: ApiServerOptions;
  readonly #say: Say;
  readonly #slices: ResourceCache<Slice>;
  readonly #services: ResourceCache<Service>;
  /** Whether a complete list of the EndpointSlices has ever been read. */
  #hasListed = false;
  #endFirstTry = (): void => undefined;
  /** Resolves once the first attempt to list the EndpointSlices has succeeded or failed. */
  readonly #firstTry = new Promise<void>((resolve) => (this.#endFirstTry = resolve));
  #stopWaitingForWeights = (): void => undefined;
  /** Resolves once the Services have been read or have turned out to be forbidden, or after `WEIGHTS_WITHIN_MS`. */
  readonly #weightsLoaded = new Promise<void>((resolve) => (this.#stopWaitingForWeights = resolve));

  constructor(apiServer: ApiServerOptions, say: Say) {
    this.#apiServer = apiServer;
    this.#say = say;
    const group = "/apis/discovery.k8s.io/v1";
    this.#slices = new ResourceCache(apiServer, { name: "EndpointSlices", group, schema: sliceSchema });
    this.#services = new ResourceCache(apiServer, { name: "Services", group: "/api/v1", schema: serviceSchema });
  }

  /** The identity of the cluster that returned the last complete list. */
  get origin(): ClusterIdentity {
    return this.#slices.origin;
  }

  /** Returns the pods. Throws if they have never been read, or if the API server has been unreachable for too long. */
  async list(): Promise<Listing> {
    await this.#firstTry;
    if (this.#hasListed) await this.#weightsLoaded;
    const { items, failure } = this.#slices;
    if (items !== undefined && !isLongOutage(failure)) return this.#listingOf(items);
    throw new Error(`cannot read the EndpointSlices at ${this.#apiServer.url}: ${failure?.reason}`);
  }

  async watch(onChanged: () => void, stop: AbortSignal): Promise<void> {
    await Promise.all([this.#watchSlices(onChanged, stop), this.#watchServices(onChanged, stop)]);
    // The watches have stopped, so release any call of `list` that is still waiting.
    this.#endFirstTry();
    this.#stopWaitingForWeights();
  }

  async #watchSlices(notify: () => void, stop: AbortSignal): Promise<void> {
    const onChanged = (): void => {
      if (!this.#hasListed) this.#onFirstList();
      this.#endFirstTry();
      notify();
    };
    const onFailed = (failure: Failure, previousFailure: Failure | undefined): undefined => {
      if (previousFailure === undefined && this.#hasListed)
        this.#say(`listing the EndpointSlices again: ${failure.reason}`, "warning");
      this.#endFirstTry();
      // Wake the registrar, so that its call of `list` fails and it stops renewing its lease.
      if (isLongOutage(failure)) notify();
    };
    await this.#slices.run({ onChanged, onFailed }, stop);
  }

  #onFirstList(): void {
    // Mention an empty list, because Kubernetes also returns one for a misspelt namespace.
    if (this.#slices.items?.size === 0)
      this.#say(`no Service in ${this.#apiServer.namespace ?? "any namespace"} has the label ${APP_LABEL} yet`);
    void delay(WEIGHTS_WITHIN_MS, undefined, { ref: false }).then(this.#stopWaitingForWeights);
    this.#hasListed = true;
  }

  async #watchServices(notify: () => void, stop: AbortSignal): Promise<void> {
    const onChanged = (): void => {
      this.#stopWaitingForWeights();
      notify();
    };
    // This returns the delay before the next attempt, or undefined for the default.
    const onFailed = ({ isForbidden, reason }: Failure, previousFailure: Failure | undefined): number | undefined => {
      if (!isForbidden) return undefined;
      if (previousFailure?.isForbidden !== true)
        this.#say(`the annotation ${WEIGHT_KEY} is not read, but a label of that name is: ${reason}`, "warning");
      this.#stopWaitingForWeights();
      return FORBIDDEN_RETRY_MS;
    };
    await this.#services.run({ onChanged, onFailed }, stop);
  }

  #listingOf(slices: ReadonlyMap<string, Slice>): Listing {
    const { items: kubernetesServices, failure } = this.#services;
    const { services, problems } = listingOf(slices.values(), kubernetesServices);
    // The namespace is already part of the prefix of the registrar's rows.
    const namespacePrefix = this.#apiServer.namespace === undefined ? "" : `${this.#apiServer.namespace}/`;
    const pods = services.map((pod) => ({
      ...pod,
      id: pod.id.slice(namespacePrefix.length),
      // Record the cluster's CA, so that another cluster with the same name does not delete this row.
      meta: { ...pod.meta, [ORIGIN_KEY]: this.origin.signer },
    }));
    // Report stale weights, unless this installation never had permission to read Services.
    const neverHadPermission = kubernetesServices === undefined && failure?.isForbidden === true;
    const isStale = isLongOutage(failure) && !neverHadPermission;
    const staleWarning = `weights in annotations stay as last known, since the Services cannot be read: ${failure?.reason}`;
    return { services: pods, problems: isStale ? [...problems, staleWarning] : problems };
  }
}

function isLongOutage(failure: Failure | undefined): boolean {
  return failure !== undefined && monotonicMs() - failure.sinceMs > OUTAGE_MS_MAX;
}
