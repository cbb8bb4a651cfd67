/**
 * Parses the headers `If-Match` and `If-None-Match` (RFC 9110, 13.1) for the routes that write rows as objects. A
 * client uses them to write a row only if it is absent, if it exists, or if it is unchanged since the client read it. A
 * row's version is identified by a _tag_, which the client receives in the `ETag` header.
 */
import { AppError, type RowCondition } from "@patina/base";
import type { Context } from "hono";

/** Formats a row's version tag as the value of an `ETag` header. */
export function etagOf(tag: string): string {
  return `"${tag}"`;
}

/** The condition of a request. Throws `bad-request` for malformed, unsupported or contradictory headers. */
export function conditionOf(c: Context): RowCondition | undefined {
  const match = c.req.header("if-match")?.trim();
  const noneMatch = c.req.header("if-none-match")?.trim();
  if (noneMatch !== undefined && noneMatch !== "*") {
    throw new AppError("bad-request", "If-None-Match accepts only *", {
      hint: "Send If-None-Match: * to create an object that does not exist yet, or If-Match with a tag.",
    });
  }
  if (match !== undefined && noneMatch !== undefined) {
    throw new AppError("bad-request", "If-Match and If-None-Match exclude each other", { hint: "Send one of them." });
  }
  if (noneMatch !== undefined) return { kind: "absent" };
  if (match === undefined) return undefined;
  return match === "*" ? { kind: "exists" } : { kind: "at", tags: tagsIn(match) };
}

/**
 * Call this for a request with several objects. It throws `bad-request` if the condition has a tag, because a tag
 * belongs to one object.
 */
export function assertNoEtagCondition(condition: RowCondition | undefined): void {
  if (condition?.kind !== "at") return;
  throw new AppError("bad-request", "If-Match with a tag applies to one object, and the request has several", {
    hint: "Send objects with a version one by one. If-Match: * and If-None-Match: * may be sent with any number.",
  });
}

/** The tags in a header. A weak tag (`W/"…"`) never matches, as the RFC requires. */
function tagsIn(header: string): string[] {
  const tag = /^(W\/)?"([^"]*)"$/;
  return header.split(",").flatMap((part) => {
    const [, weak, opaque] = tag.exec(part.trim()) ?? [];
    if (opaque === undefined) {
      throw new AppError("bad-request", `If-Match: ${part.trim()} is not an entity tag`, {
        hint: "Send the ETag unchanged, with its quotes.",
      });
    }
    return weak === undefined ? [opaque] : [];
  });
}
