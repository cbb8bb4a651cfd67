/**
 * Parses and validates a health check in Consul's format, such as `{"HTTP": "/health", "Interval": "5s"}`, and fills in
 * the defaults. Fields that Patina ignores are returned as warnings in `unfollowed`.
 *
 * The `dialect` says where the definition came from. An API `request` or a `consul-file` gets Consul's defaults.
 * Patina's own service files and container labels (`patina`) get defaults that probe more often, but tolerate two
 * failures. Consul ignores case and underscores in field names, so `parseCheckFields` turns `CheckID` into `checkid`.
 */
import { type CheckFields, parseCheckFields, type CheckStatus } from "./check-schema.ts";
import { CHECK_FIELDS, type Dialect, SEPARATE_CHECK_FIELDS, ignoredFieldWarnings } from "./fields.ts";
import { ConsulError } from "./http.ts";
import { identifier } from "./validation.ts";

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
/** The default interval, except where the next constant applies. */
const INTERVAL_MS = 10_000;
/**
 * The default in Patina's dialect for a check that sets neither a timeout nor a failure threshold. Three failures then
 * take a crashed service out of traffic within ten seconds. Other checks keep the longer interval, because their
 * timeout or threshold was chosen for it.
 */
const UNTUNED_INTERVAL_MS = 3000;
/**
 * As in Consul, `removeAfterMs` is raised to this minimum, so that a service which starts slowly is not deregistered.
 */
const REMOVE_AFTER_MIN_MS = 60_000;
const OUTPUT_CHARS_MAX = 4096;

/** Parses a check inside a service definition. Throws an error with status 400 if it is invalid. */
export function readCheck(
  document: unknown,
  defaultId: string,
  dialect: Dialect,
): { check: Check; unfollowed: string[] } {
  const unfollowed = ignoredFieldWarnings(document, CHECK_FIELDS, dialect);
  const fields = parseCheckFields(document, unfollowed);
  // A file may call the check's id `id`, whereas a request must call it `CheckID`.
  const id = fields.checkid ?? (dialect === "request" ? undefined : fields.id) ?? defaultId;
  return { check: checkFrom(fields, id, dialect), unfollowed };
}

/** Parses a check that is defined outside any service. Throws an error with status 400 if it is invalid. */
export function readSeparateCheck(document: unknown, dialect: Dialect): SeparateCheck & { unfollowed: string[] } {
  const unfollowed = ignoredFieldWarnings(document, SEPARATE_CHECK_FIELDS, dialect);
  const fields = parseCheckFields(document, unfollowed);
  const check = checkFrom(fields, fields.id ?? fields.checkid ?? fields.name, dialect);
  if (!identifier.safeParse(check.id).success) throw new ConsulError(400, "Missing check name");
  const needsServiceAddress = check.target === "" || check.target.startsWith("/");
  if (check.kind !== "ttl" && needsServiceAddress)
    throw new ConsulError(400, "Invalid check: outside a service, it needs a whole URL or HOST:PORT");
  return { serviceId: fields.serviceid, check, unfollowed };
}

/** Fills in the fields that are missing from a check which an earlier release saved. */
export function completeCheck(saved: Pick<Check, "id"> & Partial<Check>): Check {
  // Parsing a minimal definition gives the default for every field.
  const { check } = readCheck({ tcp: true }, saved.id, "request");
  return { ...check, ...saved, removeAfterMs: atLeastAMinute(saved.removeAfterMs) };
}

function checkFrom(fields: CheckFields, id: string, dialect: Dialect): Check {
  const defaults = dialect === "patina" ? PATINA_DEFAULTS : CONSUL_DEFAULTS;
  const failuresToFail = Math.max(1, fields.failuresbeforecritical ?? defaults.failuresToFail);
  const { kind, target } = kindAndTarget(fields);
  const startsCritical = (fields.status ?? "critical") === "critical";
  const explicitRedirects = fields.disableredirects === true ? "fail" : "follow";
  return {
    id,
    name: fields.name,
    notes: fields.notes,
    kind,
    target,
    intervalMs: fields.ttl ?? fields.interval ?? defaultIntervalMs(fields, dialect),
    timeoutMs: fields.timeout ?? defaults.timeoutMs,
    method: fields.method,
    headers: fields.header,
    body: fields.body,
    redirects: fields.disableredirects === undefined ? defaults.redirects : explicitRedirects,
    usesTls: kind === "grpc" ? fields.grpcusetls : fields.tcpusetls,
    isTlsVerified: !fields.tlsskipverify,
    tlsName: fields.tlsservername,
    initial: fields.status,
    // Wherever `||` is used, a value of 0 also selects the default.
    successesToPass: fields.successbeforepassing || 1,
    failuresToWarn: fields.failuresbeforewarning || failuresToFail,
    failuresToFail,
    // In Patina's dialect, a check that starts as healthy keeps that status until its failures reach the threshold.
    isFirstResultFinal: dialect !== "patina" || startsCritical,
    outputCharsMax: Math.min(fields.outputmaxsize || OUTPUT_CHARS_MAX, OUTPUT_CHARS_MAX),
    // A service from a file or a container stays registered for as long as that file or container exists.
    removeAfterMs: dialect === "request" ? atLeastAMinute(fields.deregistercriticalserviceafter) : undefined,
  };
}

/** `parseCheckFields` has ensured that exactly one of `http`, `grpc`, `tcp` and `ttl` is set. */
function kindAndTarget({ http, grpc, tcp }: CheckFields): Pick<Check, "kind" | "target"> {
  if (http !== undefined) return { kind: "http", target: http };
  if (grpc !== undefined) return { kind: "grpc", target: grpc };
  if (tcp === true) return { kind: "tcp", target: "" }; // Connect to the service's own address.
  if (tcp !== undefined) return { kind: "tcp", target: tcp };
  return { kind: "ttl", target: "" };
}

/**
 * A check that sets its own timeout or failure threshold gets the longer default interval, because those values were
 * chosen with it in mind.
 */
function defaultIntervalMs(fields: CheckFields, dialect: Dialect): number {
  const isTuned = [fields.timeout, fields.failuresbeforewarning, fields.failuresbeforecritical].some(
    (set) => set !== undefined,
  );
  return dialect === "patina" && !isTuned ? UNTUNED_INTERVAL_MS : INTERVAL_MS;
}

function atLeastAMinute(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : Math.max(ms, REMOVE_AFTER_MIN_MS);
}
