/** Turns the failures of calls into the errors of commands and agents, with remedies for an operator. */
import { AppError, messageOf } from "@patina/base";
import { PatinaError, unanswered } from "@patina/client/transport";
import { errorOf } from "./problem.js";

/** OpenSSL's words for a certificate of an unknown authority. */
const UNTRUSTED = /self-signed certificate|unable to verify the first certificate|unable to get local issuer/;

/** True if an agent may well run, and this process lacks its authority. */
export function isUntrusted(thrown: unknown): boolean {
  return UNTRUSTED.test(messageOf(thrown));
}

/** Carries an error of this process through the transport, which then asks no other agent. */
export function ownError(cause: unknown): PatinaError {
  return new PatinaError(OWN, messageOf(cause), { status: 400, cause });
}

const OWN = "own";

export function appErrorOf(thrown: unknown, url: string, path: string): unknown {
  const { code, message, status, hint, cause } = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
  if (code === OWN) return cause;
  // Released programs know this outcome by the code of an agent that does not answer.
  if (code === "outcome-unknown") return new AppError("agent-unreachable", message, hint === undefined ? {} : { hint });
  if (status === 0) return cause instanceof AppError ? cause : unreachable(message, cause);
  if (code === "http") return new AppError("internal", `${url}${path} answered ${status}`);
  return errorOf({ ...(cause as object | undefined), code, detail: message, hint }, message);
}

/** An agent answers 404 with this code only for a route that it lacks. An unknown worker, app or row has a code of its own. */
export function isMissingRoute(thrown: unknown): thrown is PatinaError {
  return thrown instanceof PatinaError && thrown.status === 404 && thrown.code === "bad-request";
}

/** For a route that this release declares, so the caller has not misspelt it. */
export function missingRoute(url: string, { message }: PatinaError): AppError {
  return new AppError("bad-request", `${url} runs an older release, or belongs to the other tier (${message})`, {
    hint: "Run `patina status`, which names the agents that need an upgrade.",
  });
}

export function brokenOff(url: string, why: unknown): AppError {
  const reason = messageOf(why instanceof Error && why.cause instanceof Error ? why.cause : why);
  return unreachable(`${url} broke off in the middle of its answer: ${reason}`, why);
}

export function notJson(url: string, path: string): AppError {
  return unreachable(`${url} answered ${path} with text that is not JSON`, undefined);
}

function unreachable(message: string, cause: unknown): AppError {
  const hint = UNTRUSTED.test(message)
    ? "Name the cluster's authority: PATINA_IDENTITY is a directory of `patina tls client`, and PATINA_CA a ca.crt."
    : "Is it running? `patina members` shows which agents are.";
  return new AppError("agent-unreachable", message, { cause, hint });
}
