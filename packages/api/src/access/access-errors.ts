/**
 * The errors with which the access guard rejects an API request. Three of them concern the permission (`right`) that
 * the route needs:
 *
 * - `credential-refused`: the caller sent an invalid credential, such as an expired token.
 * - `credential-missing`: the caller sent no credential, and anonymous callers lack the permission.
 * - `right-missing`: the credential is valid but insufficient, such as a `read` token on a write.
 *
 * The fourth, `too-many`, means that the listener is full, or that the caller's address is rate-limited.
 */
import { AppError } from "@patina/base";
import type { Identified } from "./credential-rules.ts";
import { type Caller, hasRight, mayCall, type Need } from "../rights.ts";

/** Longer app names are truncated in messages. */
const APP_CHARS_MAX = 200;

const HINTS = {
  "credential-missing":
    "Send `Authorization: Bearer TOKEN`. `patina token create --region REGION --right read` makes tokens. The patina command sends PATINA_TOKEN only to the cluster that it is for, so set a variable such as PATINA_TOKEN_IAD or PATINA_TOKEN_GLOBAL for any other.",
  "credential-refused":
    "Make a new token with `patina token create --region REGION --right read`, or renew the certificate. To accept members of another cluster, an agent needs that cluster's ca.crt in borders.authorities or api.authorities.",
  "right-missing": "Use a token or a certificate with this permission.",
} as const;

/** Returns the error with which `enforce` rejects the request, or undefined if the caller may make it. */
export function permissionError(identified: Identified, caller: Caller, need: Need): AppError | undefined {
  const { right } = need;
  if (right === "public") return undefined;
  const details = { right };
  if ("refused" in identified) {
    return new AppError("credential-refused", `this request needs the ${right} permission, but ${identified.refused}`, {
      hint: HINTS["credential-refused"],
      details,
    });
  }
  if (mayCall(caller, need)) return undefined;
  if (caller.name === undefined) {
    return new AppError("credential-missing", `this request needs the ${right} permission, but has no credential`, {
      hint: HINTS["credential-missing"],
      details,
    });
  }
  return rightMissing(caller, need);
}

/** Explains why a known caller may not make the request. */
export function rightMissing(caller: Caller, need: Need): AppError {
  const { name, isGuest, apps = [] } = caller;
  const { right, app } = need;
  const details = { right };
  // If the caller has the permission, the cause must be its token's restriction to certain apps.
  if (hasRight(caller, need)) {
    const scopeOfRequest =
      app === undefined ? "this route is about all apps" : `this request is about ${app.slice(0, APP_CHARS_MAX)}`;
    return new AppError("right-missing", `${name} is limited to ${apps.join(", ")}, and ${scopeOfRequest}`, {
      hint: "Use the routes of one app or of single rows, or a token without --apps.",
      details,
    });
  }
  const why = isGuest === true ? `and ${name} is a member of another cluster` : `which ${name} does not have`;
  return new AppError("right-missing", `this request needs the ${right} permission, ${why}`, {
    hint: HINTS["right-missing"],
    details,
  });
}

export function listenerFullError(): AppError {
  return new AppError("too-many", "this listener is full, and this caller has its share of the connections", {
    hint: "Close some connections, or ask another agent.",
  });
}

export function rateLimitError(waitMs: number): AppError {
  const seconds = Math.ceil(waitMs / 1000);
  return new AppError("too-many", `too many refused requests came from this address: wait ${seconds} s`, {
    hint: "Correct the credential first.",
    details: { retry_after: seconds },
  });
}
