/**
 * Answers placement requests at a regional agent: from its own region if the app is there, and otherwise through a router. So
 * programs on the same machine have one address, which answers for its region even if everything else is down.
 */
import { errorOf, PatinaClient } from "@patina/api";
import { asAppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { type PlacedRegion, type Placement, withEndpoints } from "@patina/router";
import type { Routers } from "../routers/routers.js";
import { ageMsOf } from "../machines/staleness.js";
import type { Detail } from "../machines/detail.js";
import { machinesOf } from "../machines/machines.js";
import type { Workers } from "../machines/workers.js";

export interface PlacementRequest {
  readonly app: string;
  /** Include the machines of all regions, which always needs a router. */
  readonly isEverywhere: boolean;
  /** The request's parameters, which are passed to the router. `near` defaults to this region. */
  readonly query: URLSearchParams;
}

const INSTANCES_MAX = 1000;
/** Longer than a router takes to ask its regions. */
const ROUTER_TIMEOUT_MS = 3000;

export interface PlacementFinderOptions {
  readonly daemon: Daemon;
  readonly detail: Detail;
  readonly workers: Pick<Workers, "down">;
  readonly endpointRules: EndpointRules;
  readonly routers: Routers;
}

export class PlacementFinder {
  readonly #daemon: Daemon;
  readonly #detail: Detail;
  readonly #workers: Pick<Workers, "down">;
  readonly #endpointRules: EndpointRules;
  readonly #routers: Routers;

  constructor({ daemon, detail, workers, endpointRules, routers }: PlacementFinderOptions) {
    this.#daemon = daemon;
    this.#detail = detail;
    this.#workers = workers;
    this.#endpointRules = endpointRules;
    this.#routers = routers;
  }

  async find({ app, isEverywhere, query }: PlacementRequest): Promise<Placement> {
    const here = this.#here(app);
    if (here !== undefined && !isEverywhere) return here;
    const answer = await this.#askRouters(app, query);
    if ("result" in answer) return answer;
    const missing = [{ region: "(all others)", reason: answer.reason }];
    if (here !== undefined) return { ...here, missing };
    return { app, result: "unknown", complete: false, regions: [], missing };
  }

  /** `complete` is false, because the other regions have not been asked. */
  #here(app: string): Placement | undefined {
    const known = this.#detail.app(app);
    if (known === undefined) return undefined;
    const { store } = this.#daemon;
    const { name: region } = store.cluster;
    const options = { limit: INSTANCES_MAX };
    const { machines: instances, leftOut, hosts, moves } = machinesOf(store, this.#workers.down, app, options);
    const more = { ...(leftOut === 0 ? {} : { leftOut }), hosts, ...(moves === undefined ? {} : { moves }) };
    const placed = { region, class: known.class, ...this.#age(), source: "region", instances, ...more } as const;
    const placement: Placement = { app, result: "found", complete: false, regions: [placed], missing: [] };
    return withEndpoints(placement, this.#endpointRules);
  }

  #age(): Pick<PlacedRegion, "grade" | "ageMs" | "note"> {
    const ageMs = ageMsOf(this.#daemon);
    if (ageMs === 0) return { grade: "live", ageMs };
    return { grade: "stale", ageMs, note: "this agent has not caught up with its region" };
  }

  async #askRouters(app: string, query: URLSearchParams): Promise<Placement | { readonly reason: string }> {
    const parameters = new URLSearchParams(query);
    parameters.delete("everywhere"); // A router always looks everywhere.
    if (!parameters.has("near")) parameters.set("near", this.#daemon.store.cluster.name);
    const path = `/v1/apps/${encodeURIComponent(app)}/placement?${parameters.toString()}`;
    const reasons: string[] = [];
    for (const api of this.#routers.inOrder(this.#daemon.nodeId)) {
      const router = new PatinaClient(api, { timeoutMs: ROUTER_TIMEOUT_MS });
      try {
        const answer = await router.request<Placement | object>(path, { accept: [404, 503] });
        if ("result" in answer) return answer;
        throw errorOf(answer, `${router.url} answered without a result or a reason`);
      } catch (thrown) {
        const error = asAppError(thrown);
        if (error.code === "bad-request") throw error; // Another router would refuse an invalid request, too.
        this.#routers.noteFailure();
        reasons.push(error.message);
      }
    }
    return { reason: reasons.join("; ") || "no global agent is configured" };
  }
}
