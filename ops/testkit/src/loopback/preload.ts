/**
 * Loaded into every thread of a fleet's programs before their own code. It stands in for what only root may change: the table of
 * host names, the packet filter and the clock. It changes Node's modules, and none of Patina's.
 */
import { followSkips } from "./clocks.js";
import { ADDRESS_VARIABLE, CONDITIONS_VARIABLE, followConditions } from "./conditions.js";
import { followLinks } from "./links.js";
import { resolveHostNames } from "./names.js";

const { [CONDITIONS_VARIABLE]: file, [ADDRESS_VARIABLE]: ip } = process.env;

resolveHostNames();
if (file !== undefined) {
  const conditions = followConditions(file);
  followSkips(conditions);
  if (ip !== undefined) followLinks(conditions, ip);
}
