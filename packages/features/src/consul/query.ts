/**
 * Parses and validates the URL parameters that Consul's catalog and health routes share, such as `dc`, `tag`, `index`
 * and `wait`. Invalid values are rejected with the same status and text that Consul uses.
 */
import { durationMs } from "@patina/base";
import { ConsulError } from "@patina/consul-protocol";
import { type Filter, parseFilter } from "./filter.ts";

const WAIT_DEFAULT_MS = 300_000;
const WAIT_MAX_MS = 600_000;
/** The parameters that affect a response's body, and are therefore part of its cache key. */
const SELECTING = ["dc", "datacenter", "passing", "tag", "node-meta", "filter"];

export interface Query {
  /** The cache key of the response. */
  readonly key: string;
  /** For a blocking query, the index of the client's last response. Otherwise 0. */
  readonly index: number;
  readonly waitMs: number;
  /** The requested region (Consul's datacenter), or undefined for all regions. */
  readonly dc: string | undefined;
  readonly isPassing: boolean;
  /** The tags that a machine must have, in lower case. */
  readonly tags: readonly string[];
  readonly nodeMeta: readonly string[];
  readonly filter: Filter | undefined;
  /**
   * The requested consistency mode. Patina has only one kind of read, so it merely echoes the mode in a header, and
   * reports the data's real age in another.
   */
  readonly consistency: string;
  readonly isCached: boolean;
}

export function datacenterIn(params: URLSearchParams): string | undefined {
  return params.get("dc") || params.get("datacenter") || undefined;
}

export function parseQuery({ pathname, searchParams: params }: URL): Query {
  for (const weak of ["stale", "cached"]) {
    if (params.has(weak) && params.has("consistent"))
      throw new ConsulError(400, `Cannot specify ?${weak} with ?consistent, conflicting semantics.`);
  }
  const waitMs = durationMs(params.get("wait") || "0");
  if (waitMs === undefined) throw new ConsulError(400, "Invalid wait time");
  const index = params.get("index") ?? "";
  if (!/^\d{0,20}$/.test(index)) throw new ConsulError(400, "Invalid index");
  const passing = params.get("passing") ?? "false";
  // A bare `?passing`, with an empty value, means true.
  const isPassing = /^(|1|t|true)$/i.test(passing);
  if (!isPassing && !/^(0|f|false)$/i.test(passing)) throw new ConsulError(400, "Invalid value for ?passing");
  const filter = params.get("filter");
  return {
    key: JSON.stringify([pathname, ...SELECTING.map((name) => params.getAll(name))]),
    index: Number(index),
    waitMs: Math.min(waitMs || WAIT_DEFAULT_MS, WAIT_MAX_MS),
    dc: datacenterIn(params),
    isPassing,
    tags: params
      .getAll("tag")
      .filter((tag) => tag !== "")
      .map((tag) => tag.toLowerCase()),
    nodeMeta: params.getAll("node-meta"),
    filter: filter === null ? undefined : parseFilter(filter),
    consistency: ["stale", "consistent"].find((mode) => params.has(mode)) ?? "leader",
    isCached: params.has("cached"),
  };
}
