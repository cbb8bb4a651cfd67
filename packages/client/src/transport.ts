/**
 * Exports the client's low-level HTTP functions, such as failover between agents, for use by the `patina` command and
 * by agents, which supply their own credentials. This entry point is internal, and is left out of the published
 * package.
 */
export { Agents, type Ask } from "./agents.ts";
export { type Answer, call } from "./calls.ts";
export { errorIn, isRefusal, NotSent, unanswered } from "./failure.ts";
export { linesOf } from "./lines.ts";
export { PatinaError } from "./patina-error.ts";
export { resultIn } from "./reading.ts";
export { LinkedController } from "./signals.ts";
