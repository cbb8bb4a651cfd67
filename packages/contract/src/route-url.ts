/**
 * Builds the URL with which a client calls a route of the HTTP API. For example, the path `/v1/workers/:name` with
 * `{ path: { name: "iad-1" }, query: { apps: true } }` becomes `/v1/workers/iad-1?apps=true`.
 */
import { AppError } from "@patina/base";
import type { Route } from "./route.ts";

export type QueryValue = string | number | boolean | undefined;

export interface UrlParameters {
  readonly path?: Readonly<Record<string, string | number>> | undefined;
  readonly query?: Readonly<Record<string, QueryValue>> | undefined;
}

/** The path and query of a request. Parameters that are undefined are left out. Throws `bad-request`. */
export function urlOf(route: Pick<Route, "path">, { path = {}, query = {} }: UrlParameters = {}): string {
  const filled = route.path.replaceAll(/:(\w+)/g, (_, name: string) => segmentOf(name, String(path[name] ?? "")));
  const given = Object.entries(query).flatMap(([name, value]): [string, string][] =>
    value === undefined ? [] : [[name, String(value)]],
  );
  return given.length === 0 ? filled : `${filled}?${new URLSearchParams(given).toString()}`;
}

/**
 * Encodes a path parameter. An empty value, `.` and `..` are rejected, because they would send the request to another
 * route.
 */
function segmentOf(name: string, value: string): string {
  if (value !== "" && value !== "." && value !== "..") return encodeURIComponent(value);
  throw new AppError("bad-request", `the ${name} cannot be ${JSON.stringify(value)}, since no URL can name that`, {
    hint: "Check the name.",
  });
}
