/** A service as Consul's requests and files describe it. */
import { appNameProblem } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { z } from "zod";
import { type Check, identifier, parsed, readCheck } from "./check.js";
import { type Dialect, plainKeys, SERVICE_FIELDS, unfollowedFields } from "./fields.js";
import { ConsulError } from "./http.js";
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
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly Check[];
}

/** A service with more is refused. */
const CHECKS_MAX = 16;

const schema = z.object({
  id: identifier.optional(),
  name: z.string().default(""),
  address: z.string().default(""),
  port: z.number().int().min(0).max(65_535).default(0),
  tags: z.array(z.string()).default([]),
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
      port: port || place.port,
      tags,
      ...(warningWeight === undefined ? {} : { warningWeight }),
      meta,
      checks: all.filter((it) => !twice.includes(it)),
    },
    unfollowed: [
      ...unfollowedFields(document, SERVICE_FIELDS, dialect),
      ...ofWeights,
      ...read.flatMap((it) => it.unfollowed.map((text) => `check ${it.check.id}: ${text}`)),
      ...twice.map((it) => `check ${it.id} is ignored: a later one has the same id`),
    ],
  };
}
