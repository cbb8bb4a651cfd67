/**
 * Loaded into every thread of a fleet's programs before their own code. It stands in for what only root may change: the table of
 * host names, the packet filter and the clock. It changes Node's modules, and none of Patina's. On the real network, it only
 * lets a host skip time.
 */
import { followClocks } from "./clocks.ts";
import { ADDRESS_VARIABLE, CONDITIONS_VARIABLE, followConditions } from "./conditions.ts";
import { followLinks } from "./links.ts";
import { resolveHostNames, RESOLVER_VARIABLE } from "./names.ts";

const { [CONDITIONS_VARIABLE]: file, [ADDRESS_VARIABLE]: ip, [RESOLVER_VARIABLE]: resolver } = process.env;

if (resolver !== "system") resolveHostNames();
if (file !== undefined) {
  const conditions = followConditions(file);
  followClocks(conditions, ip);
  if (ip !== undefined) followLinks(conditions, ip);
}
