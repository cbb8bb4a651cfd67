/**
 * Derives the TypeScript types of a route's request and response from its declaration, so that the compiler checks both
 * clients and handlers. For example, the `Arguments` of `GET /v1/workers/:name` with the query parameter `apps` accept
 * `{ path: { name: "iad-1" }, query: { apps: true } }`.
 *
 * `Given` is a value as its sender builds it, and `Shape` is a schema's value after the round trip through JSON.
 */
import type { z } from "zod";
import type { Method, Route } from "./route.ts";
import type { QueryValue } from "./route-url.ts";
import type { Given, Schema, Shape } from "./schema.ts";

/** The response body that a client receives. */
export type Answer<R extends Route> = R extends { readonly answer: infer S extends Schema } ? Shape<S> : never;

/** The response body that a handler returns. */
export type GivenAnswer<R extends Route> = R extends { readonly answer: Schema<infer T> } ? Given<z.output<T>> : never;

/** The validated request body that a handler receives. */
export type Body<R extends Route> = R extends { readonly body: Schema<infer T> } ? z.output<T> : never;

/** What a client passes to call the route. Each of the three parts is forbidden if the route does not declare it. */
export type Arguments<R extends Route> = PathArgument<R> & QueryArgument<R> & BodyArgument<R>;

// `[Names] extends [never]` tests whether the union of names is empty.
type PathArgument<R extends Route> = [NamesIn<PathOf<R>>] extends [never]
  ? { readonly path?: never }
  : { readonly path: Readonly<Record<NamesIn<PathOf<R>>, string | number>> };

type QueryArgument<R extends Route> = R extends { readonly query: infer Query }
  ? { readonly query?: { readonly [Name in keyof Query]?: QueryValue } }
  : { readonly query?: never };

type BodyArgument<R extends Route> = R extends { readonly body: Schema<infer T> }
  ? { readonly body: Given<z.input<T>> }
  : { readonly body?: never };

/** The route's path without its method, such as `"/v1/workers/:name"`. */
export type PathOf<R extends Route> = R["at"] extends `${Method} ${infer Path}` ? Path : string;

/** The names of a path's parameters, such as `"app"` for `/v1/apps/:app/watch`. */
type NamesIn<Path> = Path extends `${string}:${infer Name}/${infer Rest}`
  ? Name | NamesIn<Rest>
  : Path extends `${string}:${infer Name}`
    ? Name
    : never;
