/**
 * A region regularly checks that the routers' index lists its apps correctly. Its rows are hashed by app name into
 * buckets ("parts"), and it reads back only the parts whose checksums differ. This file parses those requests. For
 * example, `?count=8&wanted=0.5&after=row:120` asks for parts 0 and 5 of 8, continuing after rowid 120. Every function
 * throws `bad-request` for an invalid value.
 */
import { amongParts, AppError, INDEX_PARTS_MAX, isPartCount, partOf } from "@patina/base";
import type { Context } from "hono";

/** A page resumes after the tombstone of an app that has left (`withdrawn:web`), or after a live row (`row:120`). */
const CURSOR = /^(?:withdrawn:(?<app>.*)|row:(?<row>-?\d{1,18}))$/s;

export function parsePartCount(c: Context): number {
  const text = c.req.query("count") ?? "1";
  if (isPartCount(Number(text))) return Number(text);
  throw new AppError("bad-request", `count=${text} is not a number of parts`, {
    hint: `Use a power of two from 1 to ${INDEX_PARTS_MAX}.`,
  });
}

/**
 * Parses `wanted`, a list of part numbers separated by dots. Returns a test of whether an app is in one of those parts.
 */
export function parseWantedParts(c: Context): (app: string) => boolean {
  const count = parsePartCount(c);
  const texts = (c.req.query("wanted") ?? "0").split(".");
  if (!texts.every((text) => /^\d+$/.test(text) && Number(text) < count)) {
    throw new AppError("bad-request", `wanted is not a list of parts from 0 to ${count - 1}`, {
      hint: "Write ?count=8&wanted=0.5.",
    });
  }
  const isAmong = amongParts({ count, wanted: texts.map(Number) });
  return (app) => isAmong(partOf(app));
}

export function parseCursor(c: Context): { readonly app?: string | undefined; readonly row?: string | undefined } {
  const after = c.req.query("after");
  const cursor = after === undefined ? {} : CURSOR.exec(after)?.groups;
  if (cursor !== undefined) return cursor;
  throw new AppError("bad-request", "after is not a valid page token", {
    hint: "Pass the `next` field of the previous page.",
  });
}
