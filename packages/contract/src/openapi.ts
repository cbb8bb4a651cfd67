/**
 * Builds the OpenAPI 3.1 document that an agent serves at `/v1/openapi.json`, from the declarations of its routes.
 * Their zod schemas are converted to JSON Schema. Properties that OpenAPI cannot express, such as whether a request is
 * safe to retry, become `x-patina-…` extensions.
 */
import { z } from "zod";
import { NDJSON, type Parameter, type Route, type Tier } from "./route.ts";
import type { Schema } from "./schema.ts";
import { problem } from "./shapes/values.ts";

type Json = Record<string, unknown>;

const JSON_TYPE = "application/json";
const NOT_MODIFIED = "304";

const ABOUT =
  "Patina's API for multi-region service discovery. Responses may gain fields. The schema of an NDJSON response describes each of its lines. " +
  "If a response is lost, retry the request only if its operation has `x-patina-repeatable`. " +
  "`x-patina-right` is the permission that an operation needs. `x-patina-endless` marks a stream that stays open, " +
  "and `x-patina-guests` marks a route that agents of the other tier may call. " +
  "The WebSockets at `/v1/watch` and `/v1/link` are not described here.";

export function openApiDocument(routes: readonly Route[], tier: Tier): Json {
  const schemas: Json = {};
  const paths: Record<string, Json> = {};
  for (const route of routes) {
    // OpenAPI writes the path parameter `:name` as `{name}`.
    const path = route.path.replaceAll(/:(\w+)/g, "{$1}");
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route, tier, schemas) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "Patina", version: "1", description: ABOUT },
    paths,
    components: {
      schemas,
      securitySchemes: {
        token: { type: "http", scheme: "bearer", description: "A token from `patina token create`." },
        certificate: {
          type: "mutualTLS",
          description: "A certificate from `patina tls client`, or a member's certificate.",
        },
      },
    },
  };
}

function operationOf(route: Route, tier: Tier, namedSchemas: Json): Json {
  const { name, summary, right, path, query, headers, body, takes } = route;
  const pathParameters = [...path.matchAll(/:(\w+)/g)].map(([, parameter]) => {
    return { name: parameter, in: "path", required: true, schema: { type: "string" } };
  });
  const parameters = [...pathParameters, ...parametersIn("query", query), ...parametersIn("header", headers)];
  const content: Json = {};
  if (body !== undefined) content[JSON_TYPE] = { schema: jsonSchemaOf(body, "input", namedSchemas) };
  // `takes` is a media type other than JSON that the request's body can have.
  if (takes !== undefined) content[takes] = { schema: { type: "string" } };

  const operation: Json = {
    operationId: name,
    summary,
    security: right === "public" ? [] : [{ token: [right] }, { certificate: [right] }],
    "x-patina-right": right,
  };
  // Guests are agents of other clusters, which may call some routes at one tier (regional or global).
  if (route.guestsAt === tier) operation["x-patina-guests"] = true;
  if (route.isRepeatable) operation["x-patina-repeatable"] = true;
  if (route.isEndless === true) operation["x-patina-endless"] = true;
  if (parameters.length > 0) operation["parameters"] = parameters;
  if (Object.keys(content).length > 0) operation["requestBody"] = { required: true, content };
  operation["responses"] = responsesOf(route, namedSchemas);
  return operation;
}

function parametersIn(place: string, parameters: Readonly<Record<string, Parameter>> = {}): Json[] {
  return Object.entries(parameters).map(([name, { about, schema }]) => ({
    name,
    in: place,
    description: about,
    schema,
  }));
}

/**
 * Describes a route's responses. A successful one has JSON (`answer`), NDJSON (`lines`) or another media type
 * (`gives`). `answers` lists further statuses, which can come with either the normal body or an error.
 */
function responsesOf({ answer, lines, gives, status, answers = {} }: Route, namedSchemas: Json): Json {
  const content: Json = {};
  if (answer !== undefined) content[JSON_TYPE] = { schema: jsonSchemaOf(answer, "output", namedSchemas) };
  if (lines !== undefined) content[NDJSON] = { schema: jsonSchemaOf(lines, "output", namedSchemas) };
  if (gives !== undefined) content[gives] = { schema: { type: "string" } };
  const errorContent = { "application/problem+json": { schema: jsonSchemaOf(problem, "output", namedSchemas) } };
  const otherResponses = Object.entries(answers).map(([other, description]): [string, Json] => [
    other,
    other === NOT_MODIFIED ? { description } : { description, content: { ...content, ...errorContent } },
  ]);
  return {
    [status ?? 200]: { description: "The successful response.", ...(Object.keys(content).length > 0 && { content }) },
    ...Object.fromEntries(otherResponses),
    default: { description: "A problem document (RFC 9457).", content: errorContent },
  };
}

/** Converts a zod schema to JSON Schema, and adds the named schemas that it uses to `namedSchemas`. */
function jsonSchemaOf(schema: Schema, io: "input" | "output", namedSchemas: Json): unknown {
  // The schema is wrapped in a list, so that zod emits a reference for it if it is named, instead of inlining it.
  const list = z.toJSONSchema(z.array(schema()), {
    io,
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema }) => {
      const { def } = zodSchema._zod;
      if (def.type === "bigint") jsonSchema.type = "integer";
      // Allow unknown fields, because a generated client that rejected them would break when a release adds one.
      if (def.type === "object" && def.catchall === undefined) delete jsonSchema.additionalProperties;
      // Some generators cannot read a schema that is a boolean.
      if (def.type === "tuple" && jsonSchema.items === false) {
        jsonSchema.maxItems = def.items.length;
        delete jsonSchema.items;
      }
      // zod adds these bounds to every integer, where they only clutter the document.
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
    },
  });
  // zod refers to named schemas under `$defs`, but an OpenAPI document keeps them under `components`.
  const { items, $defs } = JSON.parse(JSON.stringify(list).replaceAll("#/$defs/", "#/components/schemas/")) as Json;
  Object.assign(namedSchemas, $defs);
  return items;
}
