/**
 * Defines how a route of the HTTP API is declared. The files in `routes/` pass their declarations to `declare`. The
 * server's checks, the types of handlers and clients, and the OpenAPI document are all derived from them, so they
 * cannot disagree. In these types, an _answer_ is the body of a successful response.
 *
 *   declare({ getWorker: { at: "GET /v1/workers/:name", summary: "Shows a worker.", right: "read", answer: worker } })
 */
import type { RouteRight } from "./rights.ts";
import type { Schema } from "./schema.ts";

export type Method = "GET" | "POST" | "PUT" | "DELETE";
export type Tier = "regional" | "global";

export const NDJSON = "application/x-ndjson";

export interface Parameter {
  readonly about: string;
  /** The parameter's type, as JSON Schema. */
  readonly schema: Readonly<Record<string, unknown>>;
}

export interface RouteDescription {
  readonly summary: string;
  /** The permission that the caller needs. */
  readonly right: RouteRight;
  /**
   * The tier whose agents also let members of other clusters (_guests_) call this route. For example, a router calls
   * regional agents, and passes their responses on to its own callers.
   */
  readonly guestsAt?: Tier;
  /**
   * Set if the calling member signs the request with its body. The tier verifies the header first, and the handler then
   * verifies the body.
   */
  readonly isSigned?: true;
  /** The route checks each app that it touches, so callers that are limited to some apps may use it. */
  readonly checksApps?: true;
  /**
   * Set if an agent serves the route although it has read a restore, and refuses writes. Any other request that needs
   * the permission to write or operate, or is signed, then waits for the switch, unless it is a GET.
   */
  readonly worksDuringRestore?: true;
  readonly query?: Readonly<Record<string, Parameter>>;
  readonly headers?: Readonly<Record<string, Parameter>>;
  /** The schema of the request's JSON body. */
  readonly body?: Schema;
  /** The hint in the error for a body that does not match the schema. */
  readonly hint?: string;
  /** A media type other than JSON that the request body can have. */
  readonly takes?: string;
  /** The schema of a JSON response. */
  readonly answer?: Schema;
  /** The schema of each line of an NDJSON response. */
  readonly lines?: Schema;
  /** The media type of a response that has no schema, such as plain text. */
  readonly gives?: string;
  /** Set if the response streams lines until the client disconnects. */
  readonly isEndless?: true;
  /** The status of a success, if not 200. */
  readonly status?: 201 | 302;
  /**
   * Other statuses that come with a normal response body, each with its meaning. An error can have these statuses too,
   * but its body is a problem document.
   */
  readonly answers?: Readonly<Record<number, string>>;
  /**
   * A field that only a normal response has. Under the statuses in `answers`, it tells that response from an error of
   * the agent or of a proxy.
   */
  readonly knownBy?: string;
}

/**
 * `at` is the method and the path. Every route but a GET must state whether a client may retry it after a lost response
 * (`isRepeatable`).
 */
export type Declaration = RouteDescription &
  (
    | { readonly at: `GET /${string}`; readonly isRepeatable?: true }
    | { readonly at: `${Exclude<Method, "GET">} /${string}`; readonly isRepeatable: boolean }
  );

/** The fields that `declare` derives for each route. */
export interface RouteIdentity {
  /** The route's key in the `API` table, which is also its OpenAPI `operationId`. */
  readonly name: string;
  readonly method: Method;
  /** The path, with parameters written as `:name`. */
  readonly path: string;
  readonly isRepeatable: boolean;
}

export type Route = RouteDescription & RouteIdentity & { readonly at: string };

/** Adds each route's name, method and path. `isRepeatable` defaults to true, because only a GET may omit it. */
export function declare<const T extends Readonly<Record<string, Declaration>>>(
  declarations: T,
): { readonly [Name in keyof T]: T[Name] & RouteIdentity } {
  const routes = Object.entries(declarations).map(([name, declaration]) => {
    const [method, path] = declaration.at.split(" ");
    return [name, { isRepeatable: true, ...declaration, name, method, path }];
  });
  return Object.fromEntries(routes) as { [Name in keyof T]: T[Name] & RouteIdentity };
}
