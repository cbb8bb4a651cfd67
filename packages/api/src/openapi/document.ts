/**
 * Builds the OpenAPI 3.1 document of an agent's routes. An agent whose routes and descriptions do not match refuses to start.
 */
import { assert, must } from "@patina/base";
import { z } from "zod";
import type { RouteRight } from "../rights.js";

export interface Operation {
  readonly summary: string;
  /** What the caller must be allowed to do. */
  readonly right: RouteRight;
  /** A member's signature covers the body. The tier checks the header first, and the route then the body. */
  readonly isSigned?: true;
  /** The route checks each app that it touches, so callers that are limited to some apps may use it. */
  readonly checksApps?: true;
  /** Query parameters with their purpose. */
  readonly query?: Readonly<Record<string, string>>;
  /** The schema of the request's body. */
  readonly body?: z.ZodType;
  /** The schema of the answer. */
  readonly answer?: z.ZodType;
  /** Media types of body and answer other than JSON. */
  readonly takes?: string;
  readonly gives?: string;
  /** Statuses other than 200 that are answers. All others are problem documents. */
  readonly answers?: Readonly<Record<number, string>>;
}

/** By method and path as registered: `GET /v1/members`. */
export type Operations = Readonly<Record<string, Operation>>;

const JSON_TYPE = "application/json";

const PROBLEM = {
  type: "object",
  required: ["type", "title", "status", "detail", "code"],
  properties: {
    type: { type: "string" },
    title: { type: "string" },
    status: { type: "integer" },
    detail: { type: "string" },
    code: { type: "string", description: "The stable code of the error, for programs." },
    hint: { type: "string", description: "What to do." },
  },
};

/** `routes` as registered with hono. Handlers for all methods are not routes. */
export function openApiDocument(
  routes: readonly { readonly method: string; readonly path: string }[],
  operations: Operations,
  guests: ReadonlySet<string> = new Set(),
): Readonly<Record<string, unknown>> {
  const registered = new Set(routes.filter(({ method }) => method !== "ALL").map((it) => `${it.method} ${it.path}`));
  for (const route of Object.keys(operations)) assert(registered.has(route), `${route}, which is described, is there`);
  const paths: Record<string, Record<string, unknown>> = {};
  for (const route of registered) {
    const [method = "", path = ""] = route.split(" ");
    const item = (paths[path.replaceAll(/:(\w+)/g, "{$1}")] ??= {});
    const operation = operationOf(path, must(operations[route], `a description of ${route}`));
    item[method.toLowerCase()] = { ...operation, ...(guests.has(route) ? { "x-patina-guests": true } : {}) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "Patina", version: "1", description: "Where apps run, across regions." },
    paths,
    components: {
      schemas: { Problem: PROBLEM },
      securitySchemes: {
        token: { type: "http", scheme: "bearer", description: "A token of `patina token create`." },
        certificate: { type: "mutualTLS", description: "A certificate of `patina tls client`, or a member's." },
      },
    },
  };
}

function operationOf(path: string, operation: Operation): object {
  const { summary, right, query = {}, body, answer, takes, gives, answers = {} } = operation;
  const inPath = [...path.matchAll(/:(\w+)/g)].map(([, name]) => {
    return { name, in: "path", required: true, schema: { type: "string" } };
  });
  const inQuery = Object.entries(query).map(([name, description]) => {
    return { name, in: "query", description, schema: { type: "string" } };
  });
  const content = { [gives ?? JSON_TYPE]: answer === undefined ? {} : { schema: schemaOf(answer, "output") } };
  const others = Object.entries(answers).map(([status, description]) => [status, { description, content }]);
  const schema = body === undefined ? {} : schemaOf(body, "input");
  const hasBody = body !== undefined || takes !== undefined;
  const security = right === "public" ? [] : [{ token: [right] }, { certificate: [right] }];
  return {
    summary,
    security,
    "x-patina-right": right,
    ...(inPath.length + inQuery.length === 0 ? {} : { parameters: [...inPath, ...inQuery] }),
    ...(hasBody ? { requestBody: { required: true, content: { [takes ?? JSON_TYPE]: { schema } } } } : {}),
    responses: {
      200: { description: "The answer.", content },
      ...(Object.fromEntries(others) as object),
      default: {
        description: "A problem document (RFC 9457).",
        content: { "application/problem+json": { schema: { $ref: "#/components/schemas/Problem" } } },
      },
    },
  };
}

function schemaOf(type: z.ZodType, io: "input" | "output"): object {
  return z.toJSONSchema(type, { io, unrepresentable: "any" });
}
