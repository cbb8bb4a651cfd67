/**
 * Exports the client's low-level HTTP functions, such as failover between agents, for use by the `patina` command and
 * by agents, which supply their own credentials. This entry point is internal, and is left out of the published
 * package.
 */
export { Agents, type Ask } from "./agents.js";
export { type Answer, call } from "./calls.js";
export { errorIn, isRefusal, NotSent, unanswered } from "./failure.js";
export { linesOf } from "./lines.js";
export { PatinaError } from "./patina-error.js";
export { resultIn } from "./reading.js";
export { LinkedController } from "./signals.js";
