/**
 * Parses the query parameters with which a client filters and orders an app's endpoint list, such as `tag`, `regions`
 * and `near`. `/endpoints`, `/shares` and watches all use it, so that the parameters mean the same everywhere.
 */
import { AppError } from "@patina/base";
import type { EndpointSelection } from "@patina/placement";
import { parseResolveOptions } from "./resolve-options.ts";

export interface ListQuery extends Pick<EndpointSelection, "near"> {
  readonly regions: readonly string[] | undefined;
  readonly tags: readonly string[];
  readonly nearest: number | undefined;
  readonly maxAgeMs: number;
}

const PARAMETERS = ["near", "regions", "max_age", "tag", "nearest"];

/**
 * Throws `bad-request`. An unknown parameter is rejected, because ignoring a misspelt filter would send traffic to the
 * wrong machines.
 */
export function parseListQuery(parameters: URLSearchParams, allowedNames: readonly string[] = PARAMETERS): ListQuery {
  const unknownName = [...parameters.keys()].find((name) => !allowedNames.includes(name));
  if (unknownName !== undefined)
    throw new AppError("bad-request", `the parameter ${unknownName} is not known`, {
      hint: `Use ${allowedNames.join(", ")}.`,
    });
  const nearest = parameters.get("nearest") ?? undefined;
  if (nearest !== undefined && !/^[1-9]\d{0,8}$/.test(nearest))
    throw new AppError("bad-request", `nearest=${nearest} is not a number of machines`, { hint: "Write ?nearest=3." });
  const { near, regions, maxAgeMs = Infinity } = parseResolveOptions((name) => parameters.get(name) ?? undefined);
  const tags = parameters.getAll("tag").flatMap((tag) => (tag === "" ? [] : tag.toLowerCase()));
  return { near, regions, maxAgeMs, tags, nearest: nearest === undefined ? undefined : Number(nearest) };
}

export type WatchQuestion = Pick<EndpointSelection, "near" | "regions" | "tags">;

/** Parses a watch's selection. Other parameters are ignored, as they were in earlier releases. Throws `bad-request`. */
export function parseWatchQuestion(parameters: URLSearchParams): WatchQuestion {
  const selecting = [...parameters].filter(([name]) => ["near", "regions", "tag"].includes(name));
  const { near, regions, tags } = parseListQuery(new URLSearchParams(selecting));
  return { near, regions, ...(tags.length > 0 && { tags }) };
}
