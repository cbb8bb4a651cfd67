/** What a support bundle must not contain. */
import { expect, test } from "vitest";
import { withoutSecrets } from "./support.ts";

test("passwords and keys are removed from a URL", () => {
  expect(withoutSecrets("s3://b?endpoint=http://me:pw@host&secret_key=pw&region=r")).toBe(
    "s3://b?endpoint=http://REMOVED@host&secret_key=REMOVED&region=r",
  );
});
