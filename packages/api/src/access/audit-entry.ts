/**
 * Builds the line that the access guard writes to the audit log for a request that needed the `operate` permission,
 * whether the request was served or rejected.
 */
import type { Caller } from "../rights.ts";
import type { ApiRequest } from "./api-request.ts";

/** What is logged about a request that needed the `operate` permission. */
export interface AuditEntry {
  readonly who: string;
  readonly from: string;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  /** What the route adds, such as a new token's id. */
  readonly detail?: string;
}

/** Longer paths are truncated in the audit log. */
const PATH_CHARS_MAX = 200;
/** Matches a token, `patina_<id>_<secret>`, and captures all but its secret. */
const TOKEN_TEXT = /(patina_[0-9a-f]{16}_)[\w-]+/g;

/** The query is left out, and so is the secret of a token that was sent in the path by mistake. */
export function auditEntry(request: ApiRequest, caller: Caller, status: number, detail?: string): AuditEntry {
  const { method, url, from = "this host" } = request;
  const [fullPath = "/"] = url.split("?");
  const path = fullPath.replaceAll(TOKEN_TEXT, "$1…").slice(0, PATH_CHARS_MAX);
  const entry = { who: caller.name ?? "anonymous", from, method, path, status };
  return detail === undefined ? entry : { ...entry, detail };
}
