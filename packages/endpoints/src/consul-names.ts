/**
 * Parses Consul's service names, which Patina's DNS and xDS servers both accept. A name selects an app, an optional
 * tag, and the regions to use. The app is a single label, so the tag may contain dots.
 *
 *   [TAG.]APP.service.consul                the caller's own region
 *   [TAG.]APP.service.REGION[.dc].consul    that region
 *   [TAG.]APP.query.consul                  all regions, by their shares of the traffic
 */

export const CONSUL_DOMAIN = "consul";

export interface ConsulName {
  readonly app: string;
  /** At most one tag, in lower case. */
  readonly tags: readonly string[];
  readonly scope: "own" | "shared" | { readonly region: string };
}

/** In RFC 2782's form `_APP._TAG`, these labels stand for no tag. */
const PROTOCOLS = ["_tcp", "_udp"];

/** Parses the labels that precede the domain. Returns undefined if they match none of Consul's forms. */
export function readConsulName(labels: readonly string[]): ConsulName | undefined {
  const lower = labels.map((label) => label.toLowerCase());
  // Ignore the optional label `dc` after a region.
  const end = lower.at(-1) === "dc" && lower.at(-3) === "service" ? lower.length - 1 : lower.length;
  // The kind is the label `service` or `query`. If it is not the last label, a region follows it.
  const endsWithKind = ["service", "query"].includes(lower[end - 1] ?? "");
  const kindAt = endsWithKind ? end - 1 : end - 2;
  if (kindAt < 1 || labels.includes("") || (!endsWithKind && lower[kindAt] !== "service")) return undefined;
  const scopeOfKind = lower[kindAt] === "query" ? "shared" : "own";
  const scope = endsWithKind ? scopeOfKind : { region: lower[end - 1] ?? "" };
  const [first = "", second = ""] = labels;
  // This is RFC 2782's form `_APP._TAG`, in which the app comes first.
  if (kindAt === 2 && first.startsWith("_") && second.startsWith("_")) {
    const tag = second.toLowerCase();
    return { app: first.slice(1), tags: PROTOCOLS.includes(tag) ? [] : [tag.slice(1)], scope };
  }
  return { app: labels[kindAt - 1] ?? "", tags: kindAt === 1 ? [] : [lower.slice(0, kindAt - 1).join(".")], scope };
}
