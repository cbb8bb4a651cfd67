/**
 * Tells the registrar whether the agent has rejected a request itself, as it does with an invalid row, so that retrying
 * is pointless. Errors with HTTP status 429 or above mean instead that the agent is overloaded or unavailable for now.
 */
import { asAppError, ERRORS } from "@patina/base";

export function isRefusal(thrown: unknown): boolean {
  return ERRORS[asAppError(thrown).code].http < 429;
}
