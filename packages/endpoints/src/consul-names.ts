/**
 * Consul's names for the machines of an app with a tag, as the DNS and xDS read them. The app is one label, so the tag may have dots.
 *
 *   [TAG.]APP.service.consul                the caller's own region
 *   [TAG.]APP.service.REGION[.dc].consul    that region
 *   [TAG.]APP.query.consul                  all regions, by their shares
 */

export const CONSUL_DOMAIN = "consul";

export interface ConsulName {
  readonly app: string;
  /** None or one, in lower case. */
  readonly tags: readonly string[];
  readonly scope: "own" | "shared" | { readonly region: string };
}

/** These prefixes of RFC 2782 name no tag. */
const PROTOCOLS = ["_tcp", "_udp"];

/** `labels` are those before the domain. Undefined for any other name. */
export function readConsulName(labels: readonly string[]): ConsulName | undefined {
  const lower = labels.map((label) => label.toLowerCase());
  const end = lower.at(-1) === "dc" && lower.at(-3) === "service" ? lower.length - 1 : lower.length;
  const isLast = ["service", "query"].includes(lower[end - 1] ?? "");
  const kindAt = isLast ? end - 1 : end - 2;
  if (kindAt < 1 || labels.includes("") || (!isLast && lower[kindAt] !== "service")) return undefined;
  const scope = isLast ? (lower[kindAt] === "query" ? "shared" : "own") : { region: lower[end - 1] ?? "" };
  const [first = "", second = ""] = labels;
  if (kindAt === 2 && first.startsWith("_") && second.startsWith("_")) {
    const tag = second.toLowerCase();
    return { app: first.slice(1), tags: PROTOCOLS.includes(tag) ? [] : [tag.slice(1)], scope };
  }
  return { app: labels[kindAt - 1] ?? "", tags: kindAt === 1 ? [] : [lower.slice(0, kindAt - 1).join(".")], scope };
}
