/**
 * Parses and validates the query parameters of `GET /v1/overview/apps`, the route that lists the fleet's apps with
 * their health. The parameters filter, sort and paginate the list.
 */
import { AppError } from "@patina/base";
import { HEALTH_FILTERS, HEALTH_GROUPS, HEALTH_PAGE_MAX } from "@patina/contract";

export interface AppsQuestion {
  readonly health: (typeof HEALTH_FILTERS)[number] | undefined;
  /** Text that an app's name must contain, in lower case. */
  readonly contains: string;
  /** If set, only this app is listed, and the filters are not used to select names. */
  readonly app: string | undefined;
  /** Whether to sort by name alone. By default, apps are sorted into the groups `down`, `degraded` and `other`. */
  readonly isByName: boolean;
  readonly limit: number;
  /** The last app of the previous page, or an empty string for the first page. */
  readonly after: string;
  /** The group that `after` was in when the previous page was listed, if the client has sent it. */
  readonly group: (typeof HEALTH_GROUPS)[number] | undefined;
}

/** Throws `bad-request`. */
export function appsQuestionOf(query: Readonly<Record<string, string | undefined>>): AppsQuestion {
  const { health: filter, order = "health", contains = "", after = "", app } = query;
  const limit = Number(query["limit"] ?? HEALTH_PAGE_MAX);
  const health = HEALTH_FILTERS.find((it) => it === filter);
  if (filter !== undefined && health === undefined)
    throw invalidParameter("health", filter, "down, unhealthy or emptied");
  const group = HEALTH_GROUPS.find((it) => it === query["group"]);
  if (query["group"] !== undefined && group === undefined)
    throw invalidParameter("group", query["group"], "down, degraded or other");
  if (order !== "health" && order !== "name") throw invalidParameter("order", order, "health or name");
  if (!Number.isSafeInteger(limit) || limit < 1 || limit > HEALTH_PAGE_MAX)
    throw invalidParameter("limit", query["limit"] ?? "", `a number from 1 to ${HEALTH_PAGE_MAX}`);
  return { health, contains: contains.toLowerCase(), app, isByName: order === "name", limit, after, group };
}

function invalidParameter(name: string, value: string, wanted: string): AppError {
  return new AppError("bad-request", `${name}=${value} is not ${wanted}`, {
    hint: `Give ${name} as ${wanted}, or leave it out.`,
  });
}
