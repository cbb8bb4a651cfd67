/**
 * Parses and validates a health check definition in Consul's format, and fills in the defaults. The registrar uses this
 * for API requests, service files and container labels. A definition's `dialect` says where it came from, and so
 * whether Consul's or Patina's defaults apply. Fields that Patina ignores are returned as warnings in `unfollowed`.
 */
import { durationMs } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { CHECK_FIELDS, type Dialect, plainKeys, SEPARATE_CHECK_FIELDS, ignoredFieldWarnings } from "./fields.js";
import { ConsulError } from "./http.js";

export const CHECK_STATUSES = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof CHECK_STATUSES)[number];

export interface Check {
  readonly id: string;
  /** The display name, or empty if the check has none. */
  readonly name: string;
  readonly notes: string;
  /** A `ttl` check is not probed. The service itself must send an update within each interval. */
  readonly kind: "http" | "tcp" | "grpc" | "ttl";
  /** A URL, `HOST:PORT`, or for gRPC `HOST:PORT/SERVICE`. A path, or nothing, refers to the service's own address. */
  readonly target: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly method: string;
  readonly headers: Readonly<Record<string, string[]>>;
  readonly body: string;
  /** Whether an HTTP redirect is followed, counts as passing, or counts as failing. */
  readonly redirects: "follow" | "pass" | "fail";
  /** Whether a TCP or gRPC check uses TLS. For HTTP, the URL decides. */
  readonly usesTls: boolean;
  readonly isTlsVerified: boolean;
  /** The server name for TLS, or empty to use the target's host. */
  readonly tlsName: string;
  /** The status before the first result, if the definition sets one. */
  readonly initial: CheckStatus | undefined;
  /** These three thresholds are the numbers of consecutive results that change the status. */
  readonly successesToPass: number;
  readonly failuresToWarn: number;
  readonly failuresToFail: number;
  /** If true, the very first result sets the status, regardless of the thresholds. */
  readonly isFirstResultFinal: boolean;
  /** A longer output is truncated. */
  readonly outputCharsMax: number;
  /** A service that fails the check for this long is removed. */
  readonly removeAfterMs: number | undefined;
}

/** A check that is defined outside a service. */
export interface SeparateCheck {
  /** The service that the check applies to, or empty if it applies to all services of the node. */
  readonly serviceId: string;
  readonly check: Check;
}

const CONSUL_DEFAULTS = { timeoutMs: 10_000, failuresToFail: 1, redirects: "follow" } as const;
const PATINA_DEFAULTS = { timeoutMs: 2000, failuresToFail: 3, redirects: "pass" } as const;
const INTERVAL_MS = 10_000;
/** Patina's default interval, with which three failures take a crashed service out of traffic within ten seconds. */
const UNTUNED_INTERVAL_MS = 3000;
/**
 * As in Consul, `removeAfterMs` is raised to this minimum, so that a service which starts slowly is not deregistered.
 */
const REMOVE_AFTER_MIN_MS = 60_000;
const OUTPUT_CHARS_MAX = 4096;
const DURATION_MIN_MS = 100;
/** Go's longest duration, about 292 years. */
const DURATION_MAX_MS = 2 ** 63 / 1e6;

/**
 * Parses a duration such as `10s` into milliseconds. Go clients may send a number of nanoseconds, and 0 for none.
 * Invalid text becomes -1, so that it fails the range check.
 */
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

/** The keys are in lower case and have no underscores, because `parsed` normalises a definition's keys first. */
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

/**
 * Parses a check inside a service definition. `usualId` is its default id. Throws an error with status 400 if it is
 * invalid.
 */
export function readCheck(
  document: unknown,
  usualId: string,
  dialect: Dialect,
): { check: Check; unfollowed: string[] } {
  const unfollowed = ignoredFieldWarnings(document, CHECK_FIELDS, dialect);
  const fields = checkFields(document, unfollowed);
  // A file may call the check's id `id`, whereas a request must call it `CheckID`.
  const id = fields.checkid ?? (dialect === "request" ? undefined : fields.id) ?? usualId;
  return { check: checkFrom(fields, id, dialect), unfollowed };
}

/** Parses a check that is defined outside any service. Throws an error with status 400 if it is invalid. */
export function readSeparateCheck(document: unknown, dialect: Dialect): SeparateCheck & { unfollowed: string[] } {
  const unfollowed = ignoredFieldWarnings(document, SEPARATE_CHECK_FIELDS, dialect);
  const fields = checkFields(document, unfollowed);
  const check = checkFrom(fields, fields.id ?? fields.checkid ?? fields.name, dialect);
  if (!identifier.safeParse(check.id).success) throw new ConsulError(400, "Missing check name");
  if (check.kind !== "ttl" && /^(\/|$)/.test(check.target))
    throw new ConsulError(400, "Invalid check: outside a service, it needs a whole URL or HOST:PORT");
  return { serviceId: fields.serviceid, check, unfollowed };
}

/** Fills in the fields that are missing from a check which an earlier release saved. */
export function completeCheck(saved: Pick<Check, "id"> & Partial<Check>): Check {
  // Parsing a minimal definition gives the default for every field.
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

/**
 * Validates a check's fields, and requires exactly one kind. A missing kind is often a misspelt field, so that error
 * also lists the ignored fields.
 */
function checkFields(document: unknown, unfollowed: readonly string[]): z.output<typeof schema> {
  const fields = parsed(schema, document, "check");
  const kinds = (["http", "tcp", "grpc", "ttl"] as const).filter((kind) => fields[kind] !== undefined);
  if (kinds.length === 1) return fields;
  const details = kinds.length === 0 ? unfollowed : [`It has ${kinds.map((kind) => kind.toUpperCase()).join(" and ")}`];
  throw new ConsulError(400, ["Invalid check: needs exactly one of HTTP, TCP, GRPC and TTL", ...details].join(". "));
}

function checkFrom(fields: z.output<typeof schema>, id: string, dialect: Dialect): Check {
  const defaults = dialect === "patina" ? PATINA_DEFAULTS : CONSUL_DEFAULTS;
  const failuresToFail = Math.max(1, fields.failuresbeforecritical ?? defaults.failuresToFail);
  const kindUnlessHttp = fields.grpc === undefined ? "tcp" : "grpc";
  const probeKind = fields.http === undefined ? kindUnlessHttp : "http";
  const explicitRedirects = fields.disableredirects === true ? "fail" : "follow";
  return {
    id,
    name: fields.name,
    notes: fields.notes,
    kind: fields.ttl === undefined ? probeKind : "ttl",
    target: fields.http ?? fields.grpc ?? (typeof fields.tcp === "string" ? fields.tcp : ""),
    intervalMs: fields.ttl ?? fields.interval ?? defaultIntervalMs(fields, dialect),
    timeoutMs: fields.timeout ?? defaults.timeoutMs,
    method: fields.method,
    headers: fields.header,
    body: fields.body,
    redirects: fields.disableredirects === undefined ? defaults.redirects : explicitRedirects,
    usesTls: probeKind === "grpc" ? fields.grpcusetls : fields.tcpusetls,
    isTlsVerified: !fields.tlsskipverify,
    tlsName: fields.tlsservername,
    initial: fields.status,
    successesToPass: fields.successbeforepassing || 1,
    failuresToWarn: fields.failuresbeforewarning || failuresToFail,
    failuresToFail,
    // In Patina's dialect, a check that starts as healthy keeps that status until its failures reach the threshold.
    isFirstResultFinal: dialect !== "patina" || (fields.status ?? "critical") === "critical",
    outputCharsMax: Math.min(fields.outputmaxsize || OUTPUT_CHARS_MAX, OUTPUT_CHARS_MAX),
    removeAfterMs: dialect === "request" ? atLeastAMinute(fields.deregistercriticalserviceafter) : undefined,
  };
}

/**
 * A check that sets its own timeout or failure threshold gets the longer default interval, because those values were
 * chosen with it in mind.
 */
function defaultIntervalMs(fields: z.output<typeof schema>, dialect: Dialect): number {
  const isTuned = [fields.timeout, fields.failuresbeforewarning, fields.failuresbeforecritical].some(
    (set) => set !== undefined,
  );
  return dialect === "patina" && !isTuned ? UNTUNED_INTERVAL_MS : INTERVAL_MS;
}

function atLeastAMinute(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : Math.max(ms, REMOVE_AFTER_MIN_MS);
}

/** Expands `:80` to `localhost:80`, which is how Go reads it. */
function withHost(target: string): string {
  return target.replace(/^:(?=\d+(\/|$))/, "localhost:");
}
