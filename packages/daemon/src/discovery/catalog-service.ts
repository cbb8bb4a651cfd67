/** Fills a catalog from one stream for each region, and answers Prometheus and Consul's clients from it. */
import type { IncomingMessage } from "node:http";
import { setTimeout as delay, setImmediate } from "node:timers/promises";
import { apiRequestOf, type HttpServer } from "@patina/api";
import { AppError, asAppError } from "@patina/base";
import { Catalog, type CatalogLine, defaultCatalogLimits, prometheusTargets } from "@patina/catalog";
import type { EndpointRules } from "@patina/endpoints";
import { parseAddress, systemNow } from "@patina/system";
import type { Context } from "hono";
import type { Daemon } from "../daemon.js";

export interface DiscoveryParts {
  readonly daemon: Daemon;
  readonly config: {
    readonly prometheus: { readonly discovery: boolean };
    readonly consul?: { readonly address: string; readonly anonymous?: "none" | "read" | undefined } | undefined;
  };
  readonly rules: EndpointRules;
  readonly keepMs: number;
  /** The regions to follow, the nearest first. */
  readonly regions: () => readonly string[];
  /** Opens a region's stream. Another attempt should choose another agent. */
  readonly open: (region: string, attempt: number, signal: AbortSignal) => AsyncIterable<CatalogLine>;
  /** Whether the index lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

const LOOK_EVERY_MS = 500;
/** An agent sends a line every two seconds. */
const SILENT_MAX_MS = 7000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 2000;
/** A region that is too large would send all its machines again for nothing. */
const RETRY_TOO_MANY_MS = 60_000;
/** Agents of a region that are tried before the region counts as silent. */
const TRIES = 3;
const TARGETS_PER_STEP = 200;
const NAMED_MAX = 5;

export class CatalogService {
  readonly #parts: DiscoveryParts;
  readonly #catalog: Catalog;
  readonly #followed = new Map<string, AbortController>();
  #consul: HttpServer | undefined;
  #looking: NodeJS.Timeout | undefined;

  constructor(parts: DiscoveryParts) {
    this.#parts = parts;
    this.#catalog = new Catalog({
      rules: parts.rules,
      keepMs: parts.keepMs,
      machinesMax: defaultCatalogLimits.machinesMax,
      now: systemNow,
    });
  }

  /** Throws `port-in-use` and `config-invalid`. */
  async start(): Promise<void> {
    await this.#serveConsul();
    this.#parts.daemon.watchFault("partial-catalog", () => {
      const gaps = this.#catalog.gaps().slice(0, NAMED_MAX);
      return gaps.length === 0 ? undefined : `answers for Prometheus and Consul's clients lack ${gaps.join(", ")}`;
    });
    this.#looking = setInterval(() => this.#look(), LOOK_EVERY_MS);
    this.#look();
  }

  async close(): Promise<void> {
    clearInterval(this.#looking);
    for (const following of this.#followed.values()) following.abort();
    await this.#consul?.close();
  }

  /** As JSON, made in steps so that placements need not wait for 50,000 targets. */
  async targets(query: URLSearchParams): Promise<string> {
    const port = query.has("port") ? Number(query.get("port")) : undefined;
    if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535)) {
      throw new AppError("bad-request", `port=${query.get("port")} is not a number from 1 to 65535`);
    }
    if (this.#followed.size === 0)
      throw new AppError("not-ready", "this agent knows no region yet", { hint: "Try again." });
    const [apps, regions, isAll] = [query.getAll("app"), query.getAll("region"), query.get("all") === "true"];
    const texts: string[] = [];
    for (const target of prometheusTargets(this.#catalog, {
      apps,
      regions,
      port,
      isAll,
      mayHave: this.#parts.mayHave,
    })) {
      if (texts.push(JSON.stringify(target)) % TARGETS_PER_STEP === 0) await setImmediate();
    }
    return `[${texts.join()}]`;
  }

  async #serveConsul(): Promise<void> {
    const { daemon, config, regions, mayHave } = this.#parts;
    if (config.consul === undefined) return;
    const { api, cluster, worker = daemon.nodeId } = daemon.config;
    const isSameHost = parseAddress(config.consul.address).host === parseAddress(api.address).host;
    const { address, anonymous = isSameHost ? api.anonymous : "none" } = config.consul;
    const admit = async (c: Context): Promise<void> => {
      const request = apiRequestOf(
        (c.env as { incoming: IncomingMessage }).incoming,
        anonymous === "none" ? undefined : "read",
      );
      const token = c.req.header("x-consul-token") || c.req.query("token");
      await daemon.access.guard.admit(
        token ? { ...request, authorization: `Bearer ${token}` } : request,
        "read",
        "Consul's API",
      );
    };
    const self = {
      datacenter: cluster.name,
      node: worker,
      host: new URL(daemon.apiUrl).hostname.replaceAll(/[[\]]/g, ""),
    };
    const { catalogRoutes } = await import("@patina/consul");
    const monotonicMs = (): number => systemNow().monotonicMs;
    this.#consul = await daemon.access.serveBeside(
      catalogRoutes({ catalog: this.#catalog, self, regions, mayHave, admit, monotonicMs }),
      address,
    );
  }

  #look(): void {
    const regions = new Set(this.#parts.regions());
    for (const [region, following] of this.#followed) {
      if (regions.delete(region)) continue;
      following.abort();
      this.#followed.delete(region);
      this.#catalog.removeRegion(region);
    }
    for (const region of regions) {
      const following = new AbortController();
      this.#followed.set(region, following);
      this.#catalog.addRegion(region);
      void this.#follow(region, following.signal);
    }
  }

  async #follow(region: string, closed: AbortSignal): Promise<void> {
    for (let attempt = 0, failures = 0; !closed.aborted; attempt++) {
      const over = new AbortController();
      const end = (): void => over.abort(new Error("its agent is silent"));
      const silence = setTimeout(end, SILENT_MAX_MS);
      closed.addEventListener("abort", end);
      let error = new AppError("agent-unreachable", "its agent ended the stream");
      try {
        for await (const line of this.#parts.open(region, attempt, over.signal)) {
          silence.refresh();
          this.#catalog.take(region, line);
          if (line.synced === true) failures = 0;
        }
      } catch (thrown) {
        error = asAppError(thrown);
      }
      clearTimeout(silence);
      closed.removeEventListener("abort", end);
      end();
      const isTooLarge = error.code === "too-many";
      if (!closed.aborted && (++failures >= TRIES || isTooLarge)) this.#catalog.fail(region, error.message);
      const afterMs = isTooLarge ? RETRY_TOO_MANY_MS : Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** (failures - 1));
      await delay(afterMs, undefined, { signal: closed }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }
}
