/**
 * Extracts the services and health checks from the parsed files of `patina register --services`, and combines those of
 * all files. A file's form decides which defaults its checks get. HCL, and JSON with a `service` or `services` key, get
 * Consul's defaults. TOML, and JSON with a service's fields at the top level, get Patina's.
 */
import { messageOf, quoted } from "@patina/base";
import {
  type Dialect,
  isRecord,
  normalizeFieldName,
  readSeparateCheck,
  readService,
  type SeparateCheck,
  type Service,
  UnsupportedCheck,
} from "@patina/consul-protocol";
import type { Format } from "./formats.ts";

export interface Definitions {
  readonly services: readonly Service[];
  readonly checks: readonly SeparateCheck[];
  readonly problems: readonly string[];
}

const SERVICE_KEYS = ["service", "services"];
const CHECK_KEYS = ["check", "checks"];
/** If a file has one of these keys at its top level, the whole file is one service. */
const BARE_SERVICE_KEYS = ["name", "id", "port", "address", "tags"];

/**
 * Returns undefined if the file has neither services nor checks, like the settings file of a Consul agent. Throws if a
 * definition is invalid.
 */
export function definitionsIn(document: unknown, format: Format): Definitions | undefined {
  if (Array.isArray(document)) return servicesOf(document, "patina");
  if (!isRecord(document)) throw new Error("it must be an object with a service");
  const serviceKeys = presentKeys(document, SERVICE_KEYS);
  const isBareService = serviceKeys.length === 0 && presentKeys(document, BARE_SERVICE_KEYS).length > 0;
  if (isBareService) return servicesOf([document], format === "hcl" ? "consul-file" : "patina");

  // In TOML, `[check]` after `[service]` is much more likely a typo for `[service.check]` than a check of the whole
  // worker, so it is reported like any other unknown key.
  const checkKeys = format === "toml" ? [] : presentKeys(document, CHECK_KEYS);
  const knownKeys = [...serviceKeys, ...checkKeys];
  if (knownKeys.length === 0) return undefined;

  const valuesUnder = (keys: readonly string[]): unknown[] => keys.flatMap((name) => document[name] ?? []);
  const inServices = servicesOf(valuesUnder(serviceKeys), format === "toml" ? "patina" : "consul-file");
  const separate = checksOf(valuesUnder(checkKeys));
  const problems = [...inServices.problems, ...separate.problems];
  const otherKeys = Object.keys(document).filter((name) => !knownKeys.includes(name));
  if (otherKeys.length > 0)
    problems.push(`keys outside a service are ignored: ${otherKeys.map((it) => quoted(it)).join(", ")}`);
  return { services: inServices.services, checks: separate.checks, problems };
}

/** Returns the document's keys that match one of `keys`, regardless of case and underscores, as in Consul. */
function presentKeys(document: object, keys: readonly string[]): string[] {
  return Object.keys(document).filter((name) => keys.includes(normalizeFieldName(name)));
}

function servicesOf(documents: readonly unknown[], dialect: Dialect): Definitions {
  const results = documents.map((it) => readService(it, dialect));
  const problems = results.flatMap(({ service, unfollowed: ignoredValueWarnings }) =>
    ignoredValueWarnings.map((text) => `service ${service.id}: ${text}`),
  );
  return { services: results.map(({ service }) => service), checks: [], problems };
}

/**
 * Reads the checks outside any service. A check of an unsupported kind is skipped and reported. An invalid check
 * throws, because skipping it could send traffic to a failing service.
 */
function checksOf(documents: readonly unknown[]): Omit<Definitions, "services"> {
  const checks: SeparateCheck[] = [];
  const problems: string[] = [];
  for (const [at, document] of documents.entries()) {
    try {
      const { unfollowed: ignoredValueWarnings, ...check } = readSeparateCheck(document, "consul-file");
      checks.push(check);
      problems.push(...ignoredValueWarnings.map((text) => `check ${check.check.id}: ${text}`));
    } catch (thrown) {
      if (!(thrown instanceof UnsupportedCheck))
        throw new Error(`check ${at + 1} outside a service: ${messageOf(thrown)}`, { cause: thrown });
      problems.push(`check ${at + 1} outside a service does not run: ${messageOf(thrown)}`);
    }
  }
  return { checks, problems };
}

/**
 * Combines the definitions of all files, which are keyed by path. TTL checks receive their updates through the Consul
 * API, so without `servesConsulApi`, each TTL check is reported as a problem.
 */
export function mergeDefinitions(files: ReadonlyMap<string, Definitions>, servesConsulApi: boolean): Definitions {
  const services = new Map<string, Service>();
  const checks = new Map<string, SeparateCheck>();
  const problems: string[] = [];
  const serviceIds = new Set([...files.values()].flatMap((file) => file.services.map(({ id }) => id)));
  for (const [path, file] of files) {
    const say = (text: string): unknown => problems.push(`${path}: ${text}`);
    file.problems.forEach(say);
    for (const service of file.services) {
      if (services.has(service.id)) say(`an earlier service has the id ${service.id}: give this one its own`);
      else services.set(service.id, service);
    }
    // A check with an empty service id applies to the whole worker. Any other check needs its service in some file.
    for (const it of file.checks) {
      if (checks.has(it.check.id)) say(`an earlier check has the id ${it.check.id}: give this one its own`);
      else if (it.serviceId === "" || serviceIds.has(it.serviceId)) checks.set(it.check.id, it);
      else say(`check ${it.check.id} does not run: no file has the service ${it.serviceId}`);
    }
    if (servesConsulApi) continue;
    const fileChecks = [...file.services.flatMap((it) => it.checks), ...file.checks.map(({ check }) => check)];
    for (const { id } of fileChecks.filter(({ kind }) => kind === "ttl"))
      say(`nothing can report to the TTL check ${id}: add --consul`);
  }
  return { services: [...services.values()], checks: [...checks.values()], problems };
}
