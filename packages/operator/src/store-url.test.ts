/** Which pairs of URLs name one store. */
import { expect, test } from "vitest";
import { isSameStore } from "./store-url.ts";

const STORE = "s3://bucket/patina?endpoint=https://s3.test&region=one";

test.each([
  [STORE, `${STORE}&create_only=0`, true],
  [STORE, "s3://bucket/patina?checksums=required&region=one&endpoint=https%3A%2F%2Fs3.test", true],
  ["s3://bucket", "s3://bucket?create_only=0", true],
  ["file:///store", "file:///store", true],
  [STORE, STORE.replace("patina", "other"), false],
  [STORE, STORE.replace("s3.test", "other.test"), false],
  [STORE, `${STORE}&profile=tenant`, false],
  ["file:///store", "file:///other", false],
  [undefined, undefined, false],
])("%s and %s are one store: %s", (one, other, isSame) => {
  expect(isSameStore(one, other)).toBe(isSame);
});
