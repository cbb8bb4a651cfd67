/** Reads what a caller selects of an app's list, for `/endpoints`, `/shares` and watches alike. */
import { AppError } from "@patina/base";
import type { Question } from "@patina/placement";
import { resolveOptions } from "./resolve-options.js";

export interface ListQuery extends Pick<Question, "near"> {
  readonly regions: readonly string[] | undefined;
  readonly tags: readonly string[];
  readonly nearest: number | undefined;
  readonly maxAgeMs: number;
}

const PARAMETERS = ["near", "regions", "max_age", "tag", "nearest"];

/** Throws `bad-request`. A misspelt filter is refused, since ignoring it would send traffic to the wrong machines. */
export function listQuery(parameters: URLSearchParams, known: readonly string[] = PARAMETERS): ListQuery {
  const stranger = [...parameters.keys()].find((name) => !known.includes(name));
  if (stranger !== undefined)
    throw new AppError("bad-request", `the parameter ${stranger} is not known`, {
      hint: `Use ${known.join(", ")}.`,
    });
  const nearest = parameters.get("nearest") ?? undefined;
  if (nearest !== undefined && !/^[1-9]\d{0,8}$/.test(nearest))
    throw new AppError("bad-request", `nearest=${nearest} is not a number of machines`, { hint: "Write ?nearest=3." });
  const { near, regions, maxAgeMs = Infinity } = resolveOptions((name) => parameters.get(name) ?? undefined);
  const tags = parameters.getAll("tag").flatMap((tag) => (tag === "" ? [] : tag.toLowerCase()));
  return { near, regions, maxAgeMs, tags, nearest: nearest === undefined ? undefined : Number(nearest) };
}

export type WatchQuestion = Pick<Question, "near" | "regions" | "tags">;

/** Throws `bad-request`. Released agents ignore other parameters of a watch, so these still do. */
export function watchQuestion(parameters: URLSearchParams): WatchQuestion {
  const selecting = [...parameters].filter(([name]) => ["near", "regions", "tag"].includes(name));
  const { near, regions, tags } = listQuery(new URLSearchParams(selecting));
  return { near, regions, ...(tags.length > 0 && { tags }) };
}
