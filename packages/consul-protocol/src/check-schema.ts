/**
 * Validates the fields of a health check definition in Consul's format, such as `{"HTTP": "/up", "Interval": "5s"}`.
 * `check.ts` then applies the defaults that depend on where the definition came from.
 */
import { durationMs } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { ConsulError } from "./http.ts";
import { normalizeAndValidate } from "./validation.ts";

export const CHECK_STATUSES = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof CHECK_STATUSES)[number];

const DURATION_MIN_MS = 100;
/** Go's longest duration, about 292 years. */
const DURATION_MAX_MS = 2 ** 63 / 1e6;
/** Stands for text that is not a duration, and fails the range check. */
const INVALID_MS = -1;

/** Parses a duration such as `10s` into milliseconds. Go clients may send a number of nanoseconds, and 0 for none. */
const duration = z
  .union([z.string().transform((text) => durationMs(text) ?? INVALID_MS), z.number().transform((ns) => ns / 1e6)])
  .refine(
    (ms) => ms === 0 || (ms >= DURATION_MIN_MS && ms <= DURATION_MAX_MS),
    "must be a duration from 100ms to 2562047h, such as 10s",
  )
  .transform((ms) => ms || undefined)
  .optional();
const count = z.number().int().min(0).optional();
const hasPort = (text: string): boolean => parseAddress(text)?.port !== undefined;

/** `normalizeAndValidate` first converts a definition's keys to lower case, and removes their underscores. */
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

export type CheckFields = z.output<typeof schema>;

/**
 * Validates a check's fields, and requires exactly one kind. A missing kind is often a misspelt field, so that error
 * also lists the `warnings` about ignored fields.
 */
export function parseCheckFields(document: unknown, warnings: readonly string[]): CheckFields {
  const fields = normalizeAndValidate(schema, document, "check");
  const kinds = (["http", "tcp", "grpc", "ttl"] as const).filter((kind) => fields[kind] !== undefined);
  if (kinds.length === 1) return fields;
  const details = kinds.length === 0 ? warnings : [`It has ${kinds.map((kind) => kind.toUpperCase()).join(" and ")}`];
  throw new ConsulError(400, ["Invalid check: needs exactly one of HTTP, TCP, GRPC and TTL", ...details].join(". "));
}

/** Expands `:80` to `localhost:80`, which is how Go reads it. */
function withHost(target: string): string {
  return target.replace(/^:(?=\d+(\/|$))/, "localhost:");
}
