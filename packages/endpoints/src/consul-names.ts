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
  /** `own` is the caller's region. `shared` is the `query` form, in which all regions share the traffic. */
  readonly scope: "own" | "shared" | { readonly region: string };
}

/** RFC 2782's form `_APP._TAG` can replace `TAG.APP`. One of these labels in place of `_TAG` means no tag. */
const PROTOCOLS = ["_tcp", "_udp"];

/** Parses the labels that precede the domain. Returns undefined if they match none of Consul's forms. */
export function readConsulName(labels: readonly string[]): ConsulName | undefined {
  if (labels.includes("")) return undefined;
  const suffix = readSuffix(labels.map((label) => label.toLowerCase()));
  if (suffix === undefined) return undefined;
  const { scope, labelCount } = suffix;
  const nameLabels = labels.slice(0, -labelCount);

  const [first = "", second = ""] = nameLabels;
  const isRfc2782Form = nameLabels.length === 2 && first.startsWith("_") && second.startsWith("_");
  if (isRfc2782Form) {
    const tag = second.toLowerCase();
    return { app: first.slice(1), tags: PROTOCOLS.includes(tag) ? [] : [tag.slice(1)], scope };
  }

  const app = nameLabels.pop();
  if (app === undefined) return undefined;
  if (nameLabels.length === 0) return { app, tags: [], scope };
  const tag = nameLabels.map((label) => label.toLowerCase()).join(".");
  return { app, tags: [tag], scope };
}

/** Reads the labels after the app. For `service.fra.dc`, the scope is the region `fra`, and `labelCount` is 3. */
function readSuffix(labels: readonly string[]): { scope: ConsulName["scope"]; labelCount: number } | undefined {
  // `service.fra.dc` means the same as `service.fra`. In both, `last` is `fra`, and `secondLast` is `service`.
  const hasDcLabel = labels.at(-1) === "dc" && labels.at(-3) === "service";
  const dcLabelCount = hasDcLabel ? 1 : 0;
  const last = labels.at(-1 - dcLabelCount) ?? "";
  const secondLast = labels.at(-2 - dcLabelCount);
  // Apart from `dc`, a valid name ends in `service`, in `query`, or in `service.REGION`.
  if (last === "service") return { scope: "own", labelCount: 1 + dcLabelCount };
  if (last === "query") return { scope: "shared", labelCount: 1 + dcLabelCount };
  if (secondLast === "service") return { scope: { region: last }, labelCount: 2 + dcLabelCount };
  return undefined;
}
