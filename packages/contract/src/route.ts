/** The declaration of a route. The server's checks, the handler's types, the OpenAPI document and the client's types follow from it. */
import { AppError } from "@patina/base";
import type { z } from "zod";
import type { RouteRight } from "./rights.js";
import type { Given, Schema, Shape } from "./schema.js";

export type Method = "GET" | "POST" | "PUT" | "DELETE";
export type Tier = "regional" | "global";

export const NDJSON = "application/x-ndjson";

export interface Parameter {
  readonly about: string;
  /** As JSON Schema. */
  readonly schema: Readonly<Record<string, unknown>>;
}

export interface Described {
  readonly summary: string;
  /** What the caller must be allowed to do. */
  readonly right: RouteRight;
  /** Members of other clusters may call it at these agents. A router passes their answers on to its own callers. */
  readonly guestsAt?: Tier;
  /** A member's signature covers the body. The tier checks the header first, and the route then the body. */
  readonly isSigned?: true;
  /** The route checks each app that it touches, so callers that are limited to some apps may use it. */
  readonly checksApps?: true;
  readonly query?: Readonly<Record<string, Parameter>>;
  readonly headers?: Readonly<Record<string, Parameter>>;
  /** The request's JSON. */
  readonly body?: Schema;
  /** The remedy for a body that does not match. */
  readonly hint?: string;
  /** Another media type of the body. */
  readonly takes?: string;
  /** The answer: JSON, lines of JSON, or text of this media type. */
  readonly answer?: Schema;
  readonly lines?: Schema;
  readonly gives?: string;
  /** The lines go on until the caller leaves. */
  readonly isEndless?: true;
  /** The status of a success, if not 200. */
  readonly status?: 201 | 302;
  /** Further statuses with the same kind of answer. Errors are problem documents, also under these statuses. */
  readonly answers?: Readonly<Record<number, string>>;
  /** Under those statuses, the field that tells an answer from an error, also from that of a proxy. */
  readonly knownBy?: string;
}

/** A route that is no GET has to say whether a client may send it again after a lost answer. */
export type Declaration = Described &
  (
    | { readonly at: `GET /${string}`; readonly isRepeatable?: true }
    | { readonly at: `${Exclude<Method, "GET">} /${string}`; readonly isRepeatable: boolean }
  );

export interface Located {
  /** Its `operationId`. */
  readonly name: string;
  readonly method: Method;
  /** With parameters as `:name`. */
  readonly path: string;
  readonly isRepeatable: boolean;
}

export type Route = Described & Located & { readonly at: string };

export function declare<const T extends Readonly<Record<string, Declaration>>>(
  declarations: T,
): { readonly [Name in keyof T]: T[Name] & Located } {
  const located = Object.entries(declarations).map(([name, declaration]) => {
    const [method, path] = declaration.at.split(" ");
    return [name, { isRepeatable: true, ...declaration, name, method, path }];
  });
  return Object.fromEntries(located) as { [Name in keyof T]: T[Name] & Located };
}

export type PathOf<R extends Route> = R["at"] extends `${Method} ${infer Path}` ? Path : string;

type NamesIn<Path> = Path extends `${string}:${infer Name}/${infer Rest}`
  ? Name | NamesIn<Rest>
  : Path extends `${string}:${infer Name}`
    ? Name
    : never;

/** What a client gets. */
export type Answer<R extends Route> = R extends { readonly answer: infer S extends Schema } ? Shape<S> : never;

/** What a handler returns. */
export type GivenAnswer<R extends Route> = R extends { readonly answer: Schema<infer T> } ? Given<z.output<T>> : never;

/** What a handler gets. */
export type Body<R extends Route> = R extends { readonly body: Schema<infer T> } ? z.output<T> : never;

type QueryValue = string | number | boolean | undefined;

/** What a client sends. */
export type Arguments<R extends Route> = ([NamesIn<PathOf<R>>] extends [never]
  ? { readonly path?: never }
  : { readonly path: Readonly<Record<NamesIn<PathOf<R>>, string | number>> }) &
  (R extends { readonly query: infer Query }
    ? { readonly query?: { readonly [Name in keyof Query]?: QueryValue } }
    : { readonly query?: never }) &
  (R extends { readonly body: Schema<infer T> } ? { readonly body: Given<z.input<T>> } : { readonly body?: never });

export interface Addressed {
  readonly path?: Readonly<Record<string, string | number>> | undefined;
  readonly query?: Readonly<Record<string, QueryValue>> | undefined;
}

/** The path and query of a request. Parameters that are undefined are left out. Throws `bad-request`. */
export function urlOf(route: Pick<Route, "path">, { path = {}, query = {} }: Addressed = {}): string {
  const filled = route.path.replaceAll(/:(\w+)/g, (_, name: string) => segmentOf(name, String(path[name] ?? "")));
  const given = Object.entries(query).flatMap(([name, value]): [string, string][] =>
    value === undefined ? [] : [[name, String(value)]],
  );
  return given.length === 0 ? filled : `${filled}?${new URLSearchParams(given).toString()}`;
}

/** A URL drops these segments, so the request would go to another route. */
function segmentOf(name: string, value: string): string {
  if (value !== "" && value !== "." && value !== "..") return encodeURIComponent(value);
  throw new AppError("bad-request", `the ${name} cannot be ${JSON.stringify(value)}, since no URL can name that`, {
    hint: "Check the name.",
  });
}
