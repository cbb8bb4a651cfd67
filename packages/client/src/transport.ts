/** The calls of this client, for the command and the agents. They bring their own credentials. The published package leaves this out. */
export { Agents, type Ask } from "./agents.js";
export { type Answer, call } from "./calls.js";
export { errorIn, isRefusal, NotSent, unanswered } from "./failure.js";
export { linesOf } from "./lines.js";
export { PatinaError } from "./patina-error.js";
export { resultIn } from "./reading.js";
export { LinkedController } from "./signals.js";
