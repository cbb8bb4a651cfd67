/** Tells a request that the agent will never take from an agent that is unavailable for now. */
import { asAppError, ERRORS } from "@patina/base";

export function isRefusal(thrown: unknown): boolean {
  return ERRORS[asAppError(thrown).code].http < 429;
}
