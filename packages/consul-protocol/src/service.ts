/**
 * Parses a service definition in Consul's format, from a registration request or a configuration file, into a
 * `Service`. The registrar turns that into a machine's row, and runs its checks. Invalid definitions are rejected with
 * status 400, and fields that Patina ignores produce warnings.
 */
import { isDeepStrictEqual } from "node:util";
import { appNameProblem } from "@patina/base";
import { isIpv4, isIpv6, isReservedTag, parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { type Check, readCheck } from "./check.ts";
import { type Dialect, type Fields, ignoredFieldWarnings, normalizeFields, SERVICE_FIELDS } from "./fields.ts";
import { ConsulError } from "./http.ts";
import { identifier, normalizeAndValidate } from "./validation.ts";
import { resolveWeight } from "./weights.ts";

export interface Service {
  readonly id: string;
  readonly app: string;
  /** The service's address, or an empty string to use the worker's address. */
  readonly host: string;
  readonly port: number | undefined;
  /** The service's tags. Its weight is stored among them as a reserved tag. */
  readonly tags: readonly string[];
  /** Consul's `Weights.Warning`. It has no effect, and is kept only to be echoed in responses. */
  readonly warningWeight?: number;
  /**
   * The original values of fields that Patina ignores or rewrites, if any of them is unusual. The local agent routes
   * echo them, because Nomad keeps re-registering a service for as long as they differ from what it sent.
   */
  readonly asRegistered?: {
    readonly tags: readonly string[];
    readonly taggedAddresses: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
    readonly overridesTags: boolean;
  };
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly Check[];
}

/** A service with more checks is rejected. */
const CHECKS_MAX = 16;

/** Earlier releases ignored `ports` and tagged addresses, so an invalid value must not get the service rejected. */
const namedPorts = z
  .array(z.preprocess(normalizeFields, z.object({ port: z.int().min(1).max(65_535), default: z.boolean().optional() })))
  .catch([]);
const taggedAddress = z
  .preprocess(normalizeFields, z.object({ address: z.string().default(""), port: z.number().default(0) }))
  .transform(({ address, port }) => ({ Address: address, Port: port }));

const schema = z.object({
  id: identifier.optional(),
  name: z.string().default(""),
  address: z.string().default(""),
  port: z.number().int().min(0).max(65_535).default(0),
  ports: namedPorts,
  tags: z.array(z.string()).default([]),
  taggedaddresses: z.record(z.string(), taggedAddress).catch({}),
  enabletagoverride: z.boolean().catch(false),
  meta: z.record(z.string(), z.string()).default({}),
  weight: z.unknown().optional(),
  weights: z.unknown().optional(),
  check: z.unknown().optional(),
  checks: z.unknown().optional(),
});

/**
 * `dialect` says whether the definition came from a request, from Consul's files or from Patina's, whose defaults
 * differ. The result's `unfollowed` has a warning for each ignored field. Throws status 400 for an invalid definition.
 */
export function readService(document: unknown, dialect: Dialect): { service: Service; unfollowed: string[] } {
  const fields = normalizeAndValidate(schema, document, "service");
  const { name, id = name, address, port, meta, check = [], checks = [] } = fields;
  const { tags, warningWeight, unfollowed: weightWarnings } = resolveWeight(fields.tags, fields.weight, fields.weights);
  if (name === "") throw new ConsulError(400, "Missing service name");
  const problem = appNameProblem(name);
  if (problem !== undefined) throw new ConsulError(400, `Invalid service name: ${problem}`);
  const place = address === "" ? { host: "", port: undefined } : parseAddress(address);
  if (place === undefined || ["0.0.0.0", "::"].includes(place.host))
    throw new ConsulError(400, "Invalid service address");
  const parsedChecks = readChecks([check, checks].flat(), id, dialect);
  return {
    service: {
      id,
      app: name,
      host: place.host,
      // Port 0 means that none was given. A named port is used then, or else the port in the address.
      port: port || (defaultPort(fields.ports) ?? place.port),
      tags,
      ...(warningWeight === undefined ? {} : { warningWeight }),
      ...asRegistered(fields),
      meta,
      checks: parsedChecks.checks,
    },
    unfollowed: [
      ...ignoredFieldWarnings(document, fieldHandling(fields), dialect),
      ...weightWarnings,
      ...parsedChecks.warnings,
    ],
  };
}

/** Parses a service's checks. If several have the same id, only the last one counts. */
function readChecks(
  documents: readonly unknown[],
  serviceId: string,
  dialect: Dialect,
): { checks: Check[]; warnings: string[] } {
  // Some clients send an empty check to mean that there is none.
  const definitions = documents.filter((it) => JSON.stringify(normalizeFields(it)) !== "{}");
  if (definitions.length > CHECKS_MAX) throw new ConsulError(400, `Invalid service: more than ${CHECKS_MAX} checks`);
  const results = definitions.map((definition, at) => {
    // The default ids are the same as in Consul.
    const defaultId = definitions.length === 1 ? `service:${serviceId}` : `service:${serviceId}:${at + 1}`;
    return readCheck(definition, defaultId, dialect);
  });
  const allChecks = results.map((it) => it.check);
  const superseded = allChecks.filter((it, at) => allChecks.findLastIndex((other) => other.id === it.id) !== at);
  return {
    checks: allChecks.filter((it) => !superseded.includes(it)),
    warnings: [
      ...results.flatMap((it) => it.unfollowed.map((text) => `check ${it.check.id}: ${text}`)),
      ...superseded.map((it) => `check ${it.id} is ignored: a later one has the same id`),
    ],
  };
}

/** Picks the port marked as the default, or else the first, from Consul's list of named ports for one service. */
export function defaultPort(ports: unknown): number | undefined {
  const parsedPorts = namedPorts.parse(ports);
  return (parsedPorts.find((it) => it.default) ?? parsedPorts[0])?.port;
}

/**
 * Returns the table that says which fields get a warning. Tagged addresses are ignored, and normally get one. But those
 * that Consul adds by itself only repeat the service's address, and Patina's catalog adds them too, so they need none.
 */
function fieldHandling({ address, port, taggedaddresses }: z.output<typeof schema>): Fields {
  const given = Object.entries(taggedaddresses);
  const usual = taggedAddressesFor(address, { Address: address, Port: port });
  const areUsual = given.length > 0 && given.every(([tag, value]) => isDeepStrictEqual(value, usual[tag]));
  return areUsual ? { ...SERVICE_FIELDS, taggedaddresses: { kind: "followed" } } : SERVICE_FIELDS;
}

function asRegistered(fields: z.output<typeof schema>): Pick<Service, "asRegistered"> {
  const { tags, taggedaddresses: taggedAddresses, enabletagoverride: overridesTags } = fields;
  const isUsual = !overridesTags && Object.keys(taggedAddresses).length === 0 && !tags.some(isReservedTag);
  return isUsual ? {} : { asRegistered: { tags, taggedAddresses, overridesTags } };
}

/** Builds Consul's `TaggedAddresses` for the host's IP family. A host name gets none. */
export function taggedAddressesFor<T>(host: string, value: T): Record<string, T> {
  if (isIpv4(host)) return { lan_ipv4: value, wan_ipv4: value };
  return isIpv6(host) ? { lan_ipv6: value, wan_ipv6: value } : {};
}
