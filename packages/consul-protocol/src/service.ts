/** A service as Consul's requests and files describe it. Consul ignores case and underscores in the names of fields, and so does this. */
import { appNameProblem, durationMs } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { ConsulError } from "./http.js";

export const CHECK_STATUSES = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof CHECK_STATUSES)[number];

export interface Check {
  readonly id: string;
  /** With `ttl`, the service itself reports within each interval. */
  readonly kind: "http" | "tcp" | "ttl";
  /** A URL or `HOST:PORT`. A path, or nothing, refers to the service's own address. */
  readonly target: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly method: string;
  readonly headers: Readonly<Record<string, string[]>>;
  readonly isTlsVerified: boolean;
  readonly initial: CheckStatus | undefined;
  /** A service that fails the check for this long is removed. */
  readonly removeAfterMs: number | undefined;
}

export interface Service {
  readonly id: string;
  readonly app: string;
  /** Empty for the worker's address. */
  readonly host: string;
  readonly port: number | undefined;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly Check[];
}

const CHECKS_MAX = 16;
const [DURATION_MIN_MS, DURATION_MAX_MS] = [100, 14 * 86_400_000];
const duration = z
  .string()
  .transform((text) => durationMs(text) ?? -1)
  .refine((ms) => ms >= DURATION_MIN_MS && ms <= DURATION_MAX_MS, "must be a duration from 100ms to 336h, such as 10s");

const check = z.preprocess(
  plainKeys,
  z
    .object({
      checkid: z.string().optional(),
      http: z
        .string()
        .refine((url) => url.startsWith("/") || (/^https?:/.test(url) && URL.canParse(url)), "must be a URL or a path")
        .optional(),
      tcp: z
        .union([
          z.literal(true),
          z.string().refine((text) => parseAddress(text)?.port !== undefined, "must be HOST:PORT"),
        ])
        .optional(),
      ttl: duration.optional(),
      interval: duration.default(10_000),
      timeout: duration.default(2000),
      method: z
        .string()
        .regex(/^[A-Za-z]+$/)
        .default("GET"),
      header: z.record(z.string(), z.array(z.string())).default({}),
      tlsskipverify: z.boolean().default(false),
      status: z.enum(CHECK_STATUSES).optional(),
      deregistercriticalserviceafter: duration.optional(),
    })
    .refine(
      ({ http, tcp, ttl }) => [http, tcp, ttl].filter((it) => it !== undefined).length === 1,
      "needs one of HTTP, TCP and TTL",
    ),
);

const service = z.preprocess(
  plainKeys,
  z.object({
    id: z
      .string()
      .regex(/^[^\p{C}\uFFFD]{1,200}$/u)
      .optional(),
    name: z.string().default(""),
    address: z.string().default(""),
    port: z.number().int().min(0).max(65_535).default(0),
    tags: z.array(z.string()).default([]),
    meta: z.record(z.string(), z.string()).default({}),
    check: check.optional(),
    checks: z.array(check).max(CHECKS_MAX).default([]),
  }),
);

/** Throws an error with status 400. */
export function parseService(document: unknown): Service {
  const parsed = service.safeParse(document);
  if (!parsed.success) {
    throw new ConsulError(
      400,
      `Invalid service: ${parsed.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`).join("; ")}`,
    );
  }
  const { name, id = name, address, port, tags, meta, check: one, checks: more } = parsed.data;
  if (name === "") throw new ConsulError(400, "Missing service name");
  const problem = appNameProblem(name);
  if (problem !== undefined) throw new ConsulError(400, `Invalid service name: ${problem}`);
  const place = address === "" ? { host: "", port: undefined } : parseAddress(address);
  if (place === undefined || ["0.0.0.0", "::"].includes(place.host))
    throw new ConsulError(400, "Invalid service address");
  const checks = [...(one === undefined ? [] : [one]), ...more].map((it, at, all): Check => ({
    id: it.checkid ?? `service:${id}${all.length === 1 ? "" : `:${at + 1}`}`,
    kind: it.ttl === undefined ? (it.http === undefined ? "tcp" : "http") : "ttl",
    target: it.http ?? (typeof it.tcp === "string" ? it.tcp : ""),
    intervalMs: it.ttl ?? it.interval,
    timeoutMs: it.timeout,
    method: it.method,
    headers: it.header,
    isTlsVerified: !it.tlsskipverify,
    initial: it.status,
    removeAfterMs: it.deregistercriticalserviceafter,
  }));
  return { id, app: name, host: place.host, port: port || place.port, tags, meta, checks };
}

/** Go clients send unset fields as null, "", "0s" or {}. */
export function plainKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const set = Object.entries(value).filter(
    ([, field]) => !["null", '""', '"0s"', "{}"].includes(JSON.stringify(field)),
  );
  return Object.fromEntries(set.map(([name, field]) => [name.toLowerCase().replaceAll("_", ""), field]));
}
