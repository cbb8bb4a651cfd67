/** A service as Consul's requests and files describe it. */
import { isDeepStrictEqual } from "node:util";
import { appNameProblem } from "@patina/base";
import { isReservedTag, parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { type Check, identifier, parsed, readCheck } from "./check.js";
import { type Dialect, type Fields, plainKeys, SERVICE_FIELDS, unfollowedFields } from "./fields.js";
import { ConsulError } from "./http.js";
import { tagged } from "./shapes.js";
import { weighed } from "./weights.js";

export interface Service {
  readonly id: string;
  readonly app: string;
  /** Empty for the worker's address. */
  readonly host: string;
  readonly port: number | undefined;
  /** The weight is a reserved tag among them. */
  readonly tags: readonly string[];
  /** Only for answers: Consul's `Weights.Warning` has no effect. */
  readonly warningWeight?: number;
  /** Only for the local agent's answers, if any of them is unusual. Nomad registers a service again while they differ from its own. */
  readonly asRegistered?: {
    readonly tags: readonly string[];
    readonly taggedAddresses: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
    readonly overridesTags: boolean;
  };
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly Check[];
}

/** A service with more is refused. */
const CHECKS_MAX = 16;

/** Earlier releases ignored these fields, so a bad value refuses nothing. */
const namedPorts = z
  .array(z.preprocess(plainKeys, z.object({ port: z.int().min(1).max(65_535), default: z.boolean().optional() })))
  .catch([]);
const taggedAddress = z
  .preprocess(plainKeys, z.object({ address: z.string().default(""), port: z.number().default(0) }))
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

/** `unfollowed` has a sentence for each field that has no effect. Throws an error with status 400. */
export function readService(document: unknown, dialect: Dialect): { service: Service; unfollowed: string[] } {
  const fields = parsed(schema, document, "service");
  const { name, id = name, address, port, meta, check = [], checks = [] } = fields;
  const { tags, warningWeight, unfollowed: ofWeights } = weighed(fields.tags, fields.weight, fields.weights);
  if (name === "") throw new ConsulError(400, "Missing service name");
  const problem = appNameProblem(name);
  if (problem !== undefined) throw new ConsulError(400, `Invalid service name: ${problem}`);
  const place = address === "" ? { host: "", port: undefined } : parseAddress(address);
  if (place === undefined || ["0.0.0.0", "::"].includes(place.host))
    throw new ConsulError(400, "Invalid service address");
  // Some clients send a check without any field for none.
  const defined = [check, checks].flat().filter((it) => JSON.stringify(plainKeys(it)) !== "{}");
  if (defined.length > CHECKS_MAX) throw new ConsulError(400, `Invalid service: more than ${CHECKS_MAX} checks`);
  const read = defined.map((it, at) =>
    readCheck(it, `service:${id}${defined.length === 1 ? "" : `:${at + 1}`}`, dialect),
  );
  const all = read.map((it) => it.check);
  const twice = all.filter((it, at) => all.findLastIndex((other) => other.id === it.id) !== at);
  return {
    service: {
      id,
      app: name,
      host: place.host,
      port: port || (defaultPort(fields.ports) ?? place.port),
      tags,
      ...(warningWeight === undefined ? {} : { warningWeight }),
      ...asRegistered(fields),
      meta,
      checks: all.filter((it) => !twice.includes(it)),
    },
    unfollowed: [
      ...unfollowedFields(document, handlingOf(fields), dialect),
      ...ofWeights,
      ...read.flatMap((it) => it.unfollowed.map((text) => `check ${it.check.id}: ${text}`)),
      ...twice.map((it) => `check ${it.id} is ignored: a later one has the same id`),
    ],
  };
}

/** Of Consul's several ports for one service. */
export function defaultPort(ports: unknown): number | undefined {
  const all = namedPorts.parse(ports);
  return (all.find((it) => it.default) ?? all[0])?.port;
}

/** Consul adds tagged addresses that repeat the service's own. Patina's catalog has those too, so nothing is lost. */
function handlingOf({ address, port, taggedaddresses }: z.output<typeof schema>): Fields {
  const [given, usual] = [Object.entries(taggedaddresses), tagged(address, { Address: address, Port: port })];
  const areUsual = given.length > 0 && given.every(([tag, value]) => isDeepStrictEqual(value, usual[tag]));
  return areUsual ? { ...SERVICE_FIELDS, taggedaddresses: { kind: "followed" } } : SERVICE_FIELDS;
}

function asRegistered(fields: z.output<typeof schema>): Pick<Service, "asRegistered"> {
  const { tags, taggedaddresses: taggedAddresses, enabletagoverride: overridesTags } = fields;
  const isUsual = !overridesTags && Object.keys(taggedAddresses).length === 0 && !tags.some(isReservedTag);
  return isUsual ? {} : { asRegistered: { tags, taggedAddresses, overridesTags } };
}
