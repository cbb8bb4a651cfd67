/**
 * Encodes an app's endpoint list once for many HTTP responses. Only the list's age differs between the responses, so
 * it is the last field of the JSON, and its value is left for the caller to append.
 */
import { createHash } from "node:crypto";
import type { CallerList } from "@patina/placement";

export interface EncodedList {
  /** The JSON up to the age: `{"app":"shop",…,"ageMs":`. */
  readonly head: string;
  readonly headBytes: number;
  readonly etag: string;
}

export function encodeList({ app, result, complete, local, endpoints, missing: gaps }: CallerList): EncodedList {
  const missing = gaps.length > 0 ? gaps : undefined;
  const body = JSON.stringify({ app, result, complete, local, endpoints, missing });
  const withoutClosingBrace = body.slice(0, -1);
  // `join` creates a flat string, whereas a concatenation would keep its source strings in memory.
  const head = [withoutClosingBrace, ',"ageMs":'].join("");
  // The ETag is weak because the age varies. `missing` says why this agent lacks some regions' data, and is left out so
  // that equal lists have equal ETags at every agent.
  const hash = createHash("sha1")
    .update(JSON.stringify([complete, endpoints]))
    .digest("base64url");
  return { head, headBytes: Buffer.byteLength(head), etag: `W/"${hash}"` };
}

/** Whether a request's `If-None-Match` header covers the ETag. The comparison ignores the `W/` prefix. */
export function matchesEtag(ifNoneMatch: string | undefined, etag: string): boolean {
  return ifNoneMatch?.includes(etag.slice(2)) === true || ifNoneMatch === "*";
}
