/**
 * Lists every field of Consul's service and check definitions, and says whether Patina honours it ("follows" it),
 * ignores it with a warning, or rejects the definition. The parsers in `service.ts` and `check.ts` use these tables, so
 * that users who move from Consul learn which of their settings have no effect. As in Consul, case and underscores in
 * field names are ignored.
 */
import { quoted } from "@patina/base";
import { ConsulError } from "./http.ts";

/**
 * Where a definition came from. Patina's own files and labels use Patina's defaults; requests and Consul's files use
 * Consul's.
 */
export type Dialect = "request" | "consul-file" | "patina";

type Handling =
  | { readonly kind: "followed" }
  /** The field is honoured in one kind of check, and ignored with a warning in the others. */
  | { readonly kind: "of-kind"; readonly check: "http" | "tcp" | "grpc" }
  /**
   * The field is ignored with a warning, or silently if its value as JSON matches `usual`. If `only` is set, the field
   * is ignored only in those dialects, and honoured in the others.
   */
  | { readonly kind: "reported"; readonly why: string; readonly usual?: RegExp; readonly only?: readonly Dialect[] }
  /** The definition is rejected, because ignoring the field would make a dead service look healthy. */
  | { readonly kind: "refused"; readonly why: string };

/** The error for a check that may be valid in Consul, but is of a kind that Patina cannot run. */
export class UnsupportedCheck extends ConsulError {}

export type Fields = Readonly<Record<string, Handling>>;

const FOLLOWED: Handling = { kind: "followed" };
const OF_HTTP: Handling = { kind: "of-kind", check: "http" };
const NO_MESH: Handling = { kind: "reported", why: "Patina has no service mesh" };
const NO_TOKEN: Handling = { kind: "reported", why: "the registrar writes with its own credential" };
const SINGLE_NAMESPACE: Handling = { kind: "reported", why: "a region has a single namespace", usual: /^"default"$/ };
const NO_PROGRAMS: Handling = { kind: "refused", why: "Patina runs no programs as checks" };
const NO_SUCH_CHECK: Handling = { kind: "refused", why: "Patina has no such check" };

export const SERVICE_FIELDS: Fields = {
  id: FOLLOWED,
  name: FOLLOWED,
  address: FOLLOWED,
  port: FOLLOWED,
  tags: FOLLOWED,
  meta: FOLLOWED,
  check: FOLLOWED,
  checks: FOLLOWED,
  weight: FOLLOWED,
  weights: FOLLOWED,
  taggedaddresses: { kind: "reported", why: "a machine has one address" },
  ports: { kind: "reported", why: "a machine has only the default port, so define a service for each port" },
  socketpath: { kind: "reported", why: "a machine has an address and a port" },
  enabletagoverride: { kind: "reported", why: "only the registrar sets the tags" },
  locality: { kind: "reported", why: "a machine is in its worker's region" },
  kind: NO_MESH,
  proxy: NO_MESH,
  ai: NO_MESH,
  connect: { ...NO_MESH, usual: /^\{"native":false\}$/i },
  token: NO_TOKEN,
  namespace: SINGLE_NAMESPACE,
  partition: SINGLE_NAMESPACE,
};

export const CHECK_FIELDS: Fields = {
  checkid: FOLLOWED,
  id: { kind: "reported", why: "in a registration, it is called CheckID", only: ["request"] },
  serviceid: { kind: "reported", why: "a check inside a service belongs to that service" },
  name: FOLLOWED,
  notes: FOLLOWED,
  status: FOLLOWED,
  interval: FOLLOWED,
  timeout: FOLLOWED,
  http: FOLLOWED,
  method: OF_HTTP,
  header: OF_HTTP,
  body: OF_HTTP,
  disableredirects: OF_HTTP,
  tcp: FOLLOWED,
  tcpusetls: { kind: "of-kind", check: "tcp" },
  grpc: FOLLOWED,
  grpcusetls: { kind: "of-kind", check: "grpc" },
  tlsservername: FOLLOWED,
  tlsskipverify: FOLLOWED,
  ttl: FOLLOWED,
  successbeforepassing: FOLLOWED,
  failuresbeforewarning: FOLLOWED,
  failuresbeforecritical: FOLLOWED,
  outputmaxsize: FOLLOWED,
  deregistercriticalserviceafter: {
    kind: "reported",
    why: "a service stays registered for as long as its file or container exists",
    only: ["consul-file", "patina"],
  },
  args: NO_PROGRAMS,
  scriptargs: NO_PROGRAMS,
  script: NO_PROGRAMS,
  dockercontainerid: NO_PROGRAMS,
  // `shell` and `h2pingusetls` only adjust a check that another field defines, so a warning is enough for them.
  shell: { kind: "reported", why: "Patina runs no programs as checks" },
  udp: NO_SUCH_CHECK,
  h2ping: NO_SUCH_CHECK,
  h2pingusetls: { kind: "reported", why: "Patina has no such check" },
  osservice: NO_SUCH_CHECK,
  aliasnode: NO_SUCH_CHECK,
  aliasservice: NO_SUCH_CHECK,
  token: NO_TOKEN,
  namespace: SINGLE_NAMESPACE,
  partition: SINGLE_NAMESPACE,
};

/** A check that is defined outside a service has its own id, and may name a service. */
export const SEPARATE_CHECK_FIELDS: Fields = { ...CHECK_FIELDS, id: FOLLOWED, serviceid: FOLLOWED };

/** Go clients send unset fields as null, "", "0s" or {}. */
const UNSET = ["null", '""', '"0s"', "{}"];
/** Values that turn a field off, so that ignoring the field changes nothing and needs no warning. */
const NO_EFFECT_VALUES = [...UNSET, "false", "0", "[]"];

/**
 * Returns a warning for each ignored field, without its value, which may be secret. Throws status 400 for a rejected
 * field.
 */
export function ignoredFieldWarnings(document: unknown, fields: Fields, dialect: Dialect): string[] {
  if (!isRecord(document)) return [];
  const namesInUse = Object.keys(document).filter((name) => !UNSET.includes(JSON.stringify(document[name])));
  // A field can appear in several spellings, such as `CheckID` and `check_id`, of which the last one counts.
  const lastSpellings = new Map(namesInUse.map((name) => [normalizeFieldName(name), name]));

  /** Returns undefined if the field needs no warning. */
  function whyIgnored(name: string, valueJson: string): string | undefined {
    const key = normalizeFieldName(name);
    const lastSpelling = lastSpellings.get(key) ?? name;
    if (lastSpelling !== name) return `${quoted(lastSpelling)} is the same field, and the last counts`;
    if (NO_EFFECT_VALUES.includes(valueJson)) return undefined;
    const handling = Object.hasOwn(fields, key) ? fields[key] : undefined;
    if (handling === undefined) return "there is no such field";
    switch (handling.kind) {
      case "followed":
        return undefined;
      case "refused":
        throw new UnsupportedCheck(400, `Invalid check: ${quoted(name)}: ${handling.why}. Use HTTP, TCP, GRPC or TTL`);
      case "of-kind": {
        // For example, `method` needs an HTTP check, which is a definition that has the field `http`.
        const hasRequiredField = lastSpellings.has(handling.check);
        return hasRequiredField ? undefined : `only a check with "${handling.check}" has it`;
      }
      case "reported": {
        const hasUsualValue = handling.usual?.test(valueJson) === true;
        const isHonouredInDialect = handling.only !== undefined && !handling.only.includes(dialect);
        return hasUsualValue || isHonouredInDialect ? undefined : handling.why;
      }
    }
  }

  return namesInUse.flatMap((name) => {
    const reason = whyIgnored(name, JSON.stringify(document[name]) ?? "null");
    return reason === undefined ? [] : [`${quoted(name)} is ignored: ${reason}`];
  });
}

/** Normalises an object's field names, and drops the fields that are unset. */
export function normalizeFields(value: unknown): unknown {
  if (!isRecord(value)) return value;
  const fieldsInUse = Object.entries(value).filter(([, field]) => !UNSET.includes(JSON.stringify(field)));
  return Object.fromEntries(fieldsInUse.map(([name, field]) => [normalizeFieldName(name), field]));
}

export function normalizeFieldName(name: string): string {
  return name.toLowerCase().replaceAll("_", "");
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
