/** A health check as Consul's requests and files describe it. */
import { durationMs } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { CHECK_FIELDS, type Dialect, plainKeys, SEPARATE_CHECK_FIELDS, unfollowedFields } from "./fields.js";
import { ConsulError } from "./http.js";

export const CHECK_STATUSES = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof CHECK_STATUSES)[number];

export interface Check {
  readonly id: string;
  /** Empty if it has none. */
  readonly name: string;
  readonly notes: string;
  /** With `ttl`, the service itself reports within each interval. */
  readonly kind: "http" | "tcp" | "grpc" | "ttl";
  /** A URL, `HOST:PORT`, or for gRPC `HOST:PORT/SERVICE`. A path, or nothing, refers to the service's own address. */
  readonly target: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly method: string;
  readonly headers: Readonly<Record<string, string[]>>;
  readonly body: string;
  readonly redirects: "follow" | "pass" | "fail";
  /** For TCP and gRPC. */
  readonly usesTls: boolean;
  readonly isTlsVerified: boolean;
  /** Empty for the target's host. */
  readonly tlsName: string;
  readonly initial: CheckStatus | undefined;
  /** So many results in a row change the status. */
  readonly successesToPass: number;
  readonly failuresToWarn: number;
  readonly failuresToFail: number;
  /** The very first result sets the status, whatever the three numbers are. */
  readonly isFirstResultFinal: boolean;
  /** The rest of an output is dropped. */
  readonly outputCharsMax: number;
  /** A service that fails the check for this long is removed. */
  readonly removeAfterMs: number | undefined;
}

/** A check that is defined outside a service. */
export interface SeparateCheck {
  /** Empty for a check of the node, which counts for all its services. */
  readonly serviceId: string;
  readonly check: Check;
}

const CONSUL_DEFAULTS = { timeoutMs: 10_000, failuresToFail: 1, redirects: "follow" } as const;
const PATINA_DEFAULTS = { timeoutMs: 2000, failuresToFail: 3, redirects: "pass" } as const;
const INTERVAL_MS = 10_000;
/** With this interval, three failures take a crashed service out of the lists within ten seconds. */
const UNTUNED_INTERVAL_MS = 3000;
/** As in Consul, a shorter time counts as this one, so that a service that starts slowly is not lost. */
const REMOVE_AFTER_MIN_MS = 60_000;
const OUTPUT_CHARS_MAX = 4096;
/** The longest is Go's, about 292 years. */
const [DURATION_MIN_MS, DURATION_MAX_MS] = [100, 2 ** 63 / 1e6];

/** Go clients may send a number of nanoseconds, and 0 for none. */
const duration = z
  .union([z.string().transform((text) => durationMs(text) ?? -1), z.number().transform((ns) => ns / 1e6)])
  .refine(
    (ms) => ms === 0 || (ms >= DURATION_MIN_MS && ms <= DURATION_MAX_MS),
    "must be a duration from 100ms to 2562047h, such as 10s",
  )
  .transform((ms) => ms || undefined)
  .optional();
const count = z.number().int().min(0).optional();
const hasPort = (text: string): boolean => parseAddress(text)?.port !== undefined;
export const identifier = z.string().regex(/^[^\p{C}\uFFFD]{1,200}$/u);

const schema = z.object({
  checkid: z.string().optional(),
  id: z.string().optional(),
  serviceid: z.string().default(""),
  name: z.string().default(""),
  notes: z.string().default(""),
  http: z
    .string()
    .refine((url) => url.startsWith("/") || (/^https?:/.test(url) && URL.canParse(url)), "must be a URL or a path")
    .optional(),
  tcp: z.union([z.literal(true), z.string().transform(withHost).refine(hasPort, "must be HOST:PORT")]).optional(),
  grpc: z
    .string()
    .transform(withHost)
    .refine((text) => hasPort(text.split("/", 1)[0] ?? ""), "must be HOST:PORT or HOST:PORT/SERVICE")
    .optional(),
  ttl: duration,
  interval: duration,
  timeout: duration,
  method: z
    .string()
    .regex(/^[A-Za-z]+$/)
    .default("GET"),
  header: z.record(z.string(), z.array(z.string())).default({}),
  body: z.string().default(""),
  disableredirects: z.boolean().optional(),
  tcpusetls: z.boolean().default(false),
  grpcusetls: z.boolean().default(false),
  tlsservername: z.string().default(""),
  tlsskipverify: z.boolean().default(false),
  status: z.enum(CHECK_STATUSES).optional(),
  successbeforepassing: count,
  failuresbeforewarning: count,
  failuresbeforecritical: count,
  outputmaxsize: count,
  deregistercriticalserviceafter: duration,
});

/** A check inside a service. Throws an error with status 400. */
export function readCheck(
  document: unknown,
  usualId: string,
  dialect: Dialect,
): { check: Check; unfollowed: string[] } {
  const unfollowed = unfollowedFields(document, CHECK_FIELDS, dialect);
  const fields = checkFields(document, unfollowed);
  const id = fields.checkid ?? (dialect === "request" ? undefined : fields.id) ?? usualId;
  return { check: checkFrom(fields, id, dialect), unfollowed };
}

/** Throws an error with status 400. */
export function readSeparateCheck(document: unknown, dialect: Dialect): SeparateCheck & { unfollowed: string[] } {
  const unfollowed = unfollowedFields(document, SEPARATE_CHECK_FIELDS, dialect);
  const fields = checkFields(document, unfollowed);
  const check = checkFrom(fields, fields.id ?? fields.checkid ?? fields.name, dialect);
  if (!identifier.safeParse(check.id).success) throw new ConsulError(400, "Missing check name");
  if (check.kind !== "ttl" && /^(\/|$)/.test(check.target))
    throw new ConsulError(400, "Invalid check: outside a service, it needs a whole URL or HOST:PORT");
  return { serviceId: fields.serviceid, check, unfollowed };
}

/** A check that an earlier release has saved lacks some fields. */
export function completeCheck(saved: Pick<Check, "id"> & Partial<Check>): Check {
  const { check } = readCheck({ tcp: true }, saved.id, "request");
  return { ...check, ...saved, removeAfterMs: atLeastAMinute(saved.removeAfterMs) };
}

/** Throws an error with status 400 that names each wrong field. */
export function parsed<T>(shape: z.ZodType<T>, document: unknown, noun: string): T {
  const result = shape.safeParse(plainKeys(document));
  if (result.success) return result.data;
  const issues = result.error.issues.map(({ path, message }) => [path.join("."), message].filter(Boolean).join(": "));
  throw new ConsulError(400, `Invalid ${noun}: ${issues.join("; ")}`);
}

/** Throws an error with status 400. A check without a kind has often misspelt it, so that error has the unfollowed fields. */
function checkFields(document: unknown, unfollowed: readonly string[]): z.output<typeof schema> {
  const fields = parsed(schema, document, "check");
  const kinds = (["http", "tcp", "grpc", "ttl"] as const).filter((kind) => fields[kind] !== undefined);
  if (kinds.length === 1) return fields;
  const found = kinds.length === 0 ? unfollowed : [`It has ${kinds.map((kind) => kind.toUpperCase()).join(" and ")}`];
  throw new ConsulError(400, ["Invalid check: needs exactly one of HTTP, TCP, GRPC and TTL", ...found].join(". "));
}

function checkFrom(it: z.output<typeof schema>, id: string, dialect: Dialect): Check {
  const usual = dialect === "patina" ? PATINA_DEFAULTS : CONSUL_DEFAULTS;
  const failuresToFail = Math.max(1, it.failuresbeforecritical ?? usual.failuresToFail);
  const probed = it.http === undefined ? (it.grpc === undefined ? "tcp" : "grpc") : "http";
  return {
    id,
    name: it.name,
    notes: it.notes,
    kind: it.ttl === undefined ? probed : "ttl",
    target: it.http ?? it.grpc ?? (typeof it.tcp === "string" ? it.tcp : ""),
    intervalMs: it.ttl ?? it.interval ?? defaultIntervalMs(it, dialect),
    timeoutMs: it.timeout ?? usual.timeoutMs,
    method: it.method,
    headers: it.header,
    body: it.body,
    redirects: it.disableredirects === undefined ? usual.redirects : it.disableredirects ? "fail" : "follow",
    usesTls: probed === "grpc" ? it.grpcusetls : it.tcpusetls,
    isTlsVerified: !it.tlsskipverify,
    tlsName: it.tlsservername,
    initial: it.status,
    successesToPass: it.successbeforepassing || 1,
    failuresToWarn: it.failuresbeforewarning || failuresToFail,
    failuresToFail,
    isFirstResultFinal: dialect !== "patina" || (it.status ?? "critical") === "critical",
    outputCharsMax: Math.min(it.outputmaxsize || OUTPUT_CHARS_MAX, OUTPUT_CHARS_MAX),
    removeAfterMs: dialect === "request" ? atLeastAMinute(it.deregistercriticalserviceafter) : undefined,
  };
}

/** A timeout or a number of failures was chosen with the longer interval in mind, so such a check keeps that interval. */
function defaultIntervalMs(it: z.output<typeof schema>, dialect: Dialect): number {
  const isTuned = [it.timeout, it.failuresbeforewarning, it.failuresbeforecritical].some((set) => set !== undefined);
  return dialect === "patina" && !isTuned ? UNTUNED_INTERVAL_MS : INTERVAL_MS;
}

function atLeastAMinute(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : Math.max(ms, REMOVE_AFTER_MIN_MS);
}

/** Go reads `:80` as a port of this host. */
function withHost(target: string): string {
  return target.replace(/^:(?=\d+(\/|$))/, "localhost:");
}
