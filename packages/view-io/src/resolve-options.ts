/**
 * Parses the query parameters of `/v1/apps/:app/placement`, the route that says where an app runs. `/endpoints` shares
 * most of these parameters, and the mapping from a lookup's result to its HTTP status.
 */
import { AppError } from "@patina/base";
import type { Near, Placement, ResolveOptions, Token } from "@patina/placement";

/** An app that is known not to exist gets 404. An unknown result gets 503, because a retry may help. */
export const PLACEMENT_STATUS = { found: 200, absent: 404, unknown: 503 } as const satisfies Record<
  Placement["result"],
  number
>;

/** Throws `bad-request` for invalid values, since ignoring a limit would be worse than an error. */
export function parseResolveOptions(query: (name: string) => string | undefined): ResolveOptions {
  const near = query("near");
  const regions = query("regions")?.split(",");
  const maxAge = query("max_age");
  const wait = query("wait");
  const require = query("require");
  if (require !== undefined && require !== "live") {
    throw new AppError("bad-request", `require=${require} is not known`, { hint: "Write ?require=live." });
  }
  return {
    ...(near === undefined ? {} : { near: nearOf(near) }),
    ...(regions === undefined ? {} : { regions }),
    ...(maxAge === undefined ? {} : { maxAgeMs: maxAgeMsOf(maxAge) }),
    ...(require === undefined ? {} : { requireLive: true }),
    ...(wait === undefined ? {} : { wait: tokenOf(wait) }),
  };
}

function maxAgeMsOf(text: string): number {
  const seconds = text === "" ? NaN : Number(text);
  if (seconds >= 0) return seconds * 1000;
  throw new AppError("bad-request", `max_age=${text} is not a number of seconds`, { hint: "Write ?max_age=5." });
}

/** Parses either a region's name or `LATITUDE,LONGITUDE`. */
function nearOf(text: string): Near {
  if (!text.includes(",")) return text;
  const [lat = NaN, lon = NaN, ...more] = text.split(",").map((part) => (part.trim() === "" ? NaN : Number(part)));
  if (more.length === 0 && Math.abs(lat) <= 90 && Math.abs(lon) <= 180) return { lat, lon };
  throw new AppError("bad-request", `near=${text} is neither a region nor a place`, {
    hint: "Write ?near=iad or ?near=38.9,-77.4 (latitude, longitude).",
  });
}

/** Parses `ORIGIN:VERSION`, which identifies the write that the lookup has to wait for. */
function tokenOf(text: string): Token {
  const [, origin, version] = /^([0-9a-f]{48}):(\d{1,15})$/.exec(text) ?? [];
  if (origin !== undefined) return { origin, version: Number(version) };
  throw new AppError("bad-request", `wait=${text} is not a version`, {
    hint: "Write ?wait=ACTOR_ID:VERSION with what /v1/transactions answered.",
  });
}
