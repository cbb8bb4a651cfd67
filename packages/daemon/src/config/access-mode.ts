/**
 * Makes the operator choose `api.access` if other hosts can reach a listener that it governs. Neither default would do:
 * `open` would let those hosts change data, and `enforce` would shut out existing clients without notice.
 */
import { isLoopback, tryParseAddress } from "@patina/system";
import type { z } from "zod";
import type { DaemonConfig } from "./config.ts";
import { featureAddresses } from "./listen-addresses.ts";

/** Refines the schema of a tier's whole configuration. */
export function requireAccessMode(config: Pick<DaemonConfig, "api">, context: z.RefinementCtx): void {
  if (config.api.access !== undefined) return;
  const governed = featureAddresses(config).filter(([key]) => isGoverned(config, key));
  const reachable = [["api.address", config.api.address] as const, ...governed].flatMap(([key, address]) => {
    const host = tryParseAddress(address)?.host;
    return host === undefined || isLoopback(host) ? [] : `${key} (${address})`;
  });
  if (reachable.length === 0) return;
  context.addIssue({
    code: "custom",
    path: ["api", "access"],
    message: `must be set, because other hosts can reach ${reachable.join(" and ")}. To admit every caller, add the line \`access = "open"\` to [api]. To require credentials, see ops/guide/operate/upgrading.md#enforcing-access`,
  });
}

/** The DNS has no credentials, and a listener with a fixed token requires one in every mode. */
function isGoverned(config: object, addressKey: string): boolean {
  const [section = ""] = addressKey.split(".");
  return section !== "dns" && (config as Record<string, { token?: string }>)[section]?.token === undefined;
}
